"""Decides whether screens show sprites, and finds the one that the actions move.

Shapes: `T` steps, `H, W` screen size, `n` sightings, `D` measured quantities.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from muzero.config.environments import EnvConfig
from muzero.envs.base import BatchedEnv, BoolArray
from muzero.envs.registry import make_screens
from muzero.envs.symmetry import IndexArray
from muzero.envs.task.detection import Sample
from muzero.envs.whole_games import whole_games
from muzero.layouts.base import Match
from muzero.layouts.sprites.regions import Pixels, Regions, pack_colours
from muzero.layouts.sprites.table import SCREEN_UNITS, FloatArray, Screens, as_screens, split_frames
from muzero.layouts.sprites.tracker import SpriteTracker, first_avatar
from muzero.layouts.sprites.tracking import follow_avatar

if TYPE_CHECKING:
    from muzero.layouts.sprites.layout import Sprites

NUM_FLATNESS_STEPS = 64
MEAN_HOLD = 5.0
"""Steps for which a random action is held, so that an avatar with inertia or a delay follows it."""
LEAST_FLAT = 0.7
LEAST_FLAT_CHANGES = 0.3
"""Fractions of all pixels, and of those that change, that have to lie in areas of one colour."""
MOST_COLOURS = 64
"""Of those areas in one screen. An enlarged photograph has more."""
LEAST_MOVES = 20
MOST_CANDIDATES = 48
"""The avatar is one of this many kinds of region that move most often, and at least that often."""
LEAST_CONTROL = 0.01
"""The variance per step, of the signs of its motion, that the actions have to explain."""
USUAL_AREA = 100.0
NUM_FOLDS = 8
PRIOR_COUNT = 10.0
"""Shrinks the mean effect of a rare action toward 0."""


class Recording(NamedTuple):
    """Random play, with the action that led to each step."""

    regions: list[Regions]
    action: IndexArray
    """`[T]`."""
    scroll: FloatArray
    """`[T, 2]`."""


def detect(sample: Sample, kind: type[Sprites]) -> Match | str:
    """Describes the sprites of a screen. Unless they were asked for, they have to move."""
    config = sample.config.env
    is_required = sample.is_named or config.tracker or config.kind == "atari"

    def check() -> str | None:
        return why_not_flat(config, sample.take_steps(NUM_FLATNESS_STEPS))

    if not is_required and (reason := sample.once("flatness", check)):
        return reason
    found, has_moved = sample.once(
        "sprites", lambda: find_sprites(kind, config, sample.take_steps())
    )
    if has_moved or is_required:
        return Match(found)
    return "no sprite moves in the random steps that the budget allows"


def why_not_flat(config: EnvConfig, num_steps: int) -> str | None:
    """Returns why the screens of a few random steps do not consist of flat colours."""
    num_changed = 0
    num_flat_changed = 0
    before = None
    with closing(make_screens(config, 1)) as env:
        for screens, _ in _play(env, num_steps):
            pixels = pack_colours(screens[-1])
            is_flat = _is_flat(pixels)
            if is_flat.mean() < LEAST_FLAT:
                return f"only {is_flat.mean():.0%} of an image has flat colours, as sprites need"
            if len(np.unique(pixels[is_flat])) > MOST_COLOURS:
                return f"an image has more than {MOST_COLOURS} colours, too many for sprites"
            if before is not None:
                num_changed += (pixels != before).sum()
                num_flat_changed += ((pixels != before) & is_flat & _is_flat(before)).sum()
            before = pixels
    if num_flat_changed < LEAST_FLAT_CHANGES * num_changed:
        return "what changes in its images is noisy or blurred, or one pixel thin, unlike sprites"
    return None


def _is_flat(pixels: Pixels) -> BoolArray:
    """Marks the pixels `[H, W]` that share their colour with a neighbor along both axes."""
    padded = np.pad(pixels, 1, constant_values=-1)
    horizontal = (pixels == padded[1:-1, :-2]) | (pixels == padded[1:-1, 2:])
    vertical = (pixels == padded[:-2, 1:-1]) | (pixels == padded[2:, 1:-1])
    return np.asarray(horizontal & vertical)


def find_sprites(kind: type[Sprites], config: EnvConfig, num_steps: int) -> tuple[Sprites, bool]:
    """Describes a task from random play. Also returns whether any sprite has moved."""
    tracker = SpriteTracker(kind.unknown())
    regions = []
    frames = []
    with closing(make_screens(replace(whole_games(config), staggered=False), 1)) as env:
        for screens, action in _play(env, num_steps):
            if action is None:
                tracker.reset()
            frames.append(tracker.see(screens, action))
            regions.append(tracker.regions)
    parts = split_frames(np.stack(frames))
    recording = Recording(regions, parts.previous_action[:, 0].astype(np.int64), parts.scroll)

    height, width = screens.shape[1:3]
    centre = np.ones((2, 4), np.float32)
    centre[0, :2] = np.array([width, height]) * SCREEN_UNITS / (2 * max(height, width))
    best = kind(avatar_box=centre, background=parts.screen.mean(0))
    highest = LEAST_CONTROL * num_steps
    has_moved = False
    for candidate, copies in _candidates(recording, best):
        has_moved = True
        # Of the parts of one sprite, the largest is the easiest to follow.
        size = float(candidate.avatar_box[0, 2:].prod()) / USUAL_AREA
        control = _control(recording, candidate) * min(size, 1.0) ** 0.15 / copies**0.5
        if control > highest:
            best = candidate
            highest = control
    return best, has_moved


def _play(env: BatchedEnv, num_steps: int) -> Iterator[tuple[Screens, int | None]]:
    """Yields screens with the actions that led to them, or None at the start of an episode."""
    rng = np.random.default_rng(0)
    step = env.reset(0)
    yield as_screens(step.frame[0]), None
    action = env.spec.actions.random_moves(step.legal, rng)
    for _ in range(num_steps):
        if rng.random() < 1.0 / MEAN_HOLD or not step.legal[0, action[0]]:
            action = env.spec.actions.random_moves(step.legal, rng)
        step = env.step(action)
        has_ended = step.terminated[0] or step.truncated[0]
        yield as_screens(step.frame[0]), None if has_ended else int(action[0])


def _candidates(recording: Recording, plain: Sprites) -> Iterator[tuple[Sprites, float]]:
    """Yields an avatar for each colour and size that moves, and its mean number in a screen."""
    seen = np.concatenate(recording.regions)
    step = np.repeat(np.arange(len(recording.action)), [len(x) for x in recording.regions])
    moves = _columns(seen, "vx", "vy").any(1) & (seen["missed"] == 0)
    seen = seen[moves]
    step = step[moves]

    # A missile often has the colour of its owner.
    kind = 2 * seen["colour"] + (seen["width"] * seen["height"] > 16)
    kinds, counts = np.unique(kind, return_counts=True)
    for index in np.argsort(-counts)[: min(MOST_CANDIDATES, (counts >= LEAST_MOVES).sum())]:
        own = seen[kind == kinds[index]]
        steps = step[kind == kinds[index]]
        gain = _explained(np.sign(_columns(own, "vx", "vy")), recording.action[steps])
        boxes = _columns(own[gain >= np.median(gain)], "x", "y", "width", "height")
        box = np.stack([np.median(boxes, 0), boxes.std(0) + 2.0])
        candidate = replace(plain, avatar_colour=int(own["colour"][0]), avatar_box=box)
        yield candidate, len(steps) / len(np.unique(steps))


def _control(recording: Recording, sprites: Sprites) -> float:
    """Follows an avatar, and measures how much of its behaviour the actions explain.

    In a scrolling game they also explain how scenery moves on the screen, and how a status bar
    moves against the scenery. Only the avatar responds in both senses.
    """
    avatar = first_avatar(sprites)
    path = np.repeat(avatar, len(recording.action))
    for step, regions in enumerate(recording.regions):
        follow_avatar(regions, sprites.avatar_colour, sprites.avatar_box, avatar)
        path[step] = avatar[0]
    velocity = _columns(path, "vx", "vy")
    is_seen = (path["missed"] == 0) & (path["colour"] == sprites.avatar_colour)

    def explained(values: FloatArray) -> float:
        # Steps at rest do not count, since a wall or a pause can hold any avatar.
        counts = is_seen & values.any(1)
        by_delay = (np.roll(recording.action, delay)[counts] for delay in range(3))
        return max(0.0, *(float(_explained(np.sign(values[counts]), x).sum()) for x in by_delay))

    turning = explained(np.diff(velocity, axis=0, prepend=velocity[:1]))
    on_screen = explained(velocity) + explained(_columns(path, "lean")) / 2
    return float(np.sqrt(on_screen * explained(velocity - recording.scroll)) + turning / 2)


def _explained(values: FloatArray, action: IndexArray) -> FloatArray:
    """Returns `[n]` by how much the action lowers the squared error of predicting `[n, D]`.

    Each period is predicted from the others, because held actions correlate with anything slow.
    """
    if len(values) == 0:
        return np.zeros(0, np.float32)
    values = values - values.mean(0)
    fold = np.arange(len(values)) * NUM_FOLDS // len(values)
    _, action = np.unique(action, return_inverse=True)
    sums = np.zeros((NUM_FOLDS, action.max() + 1, values.shape[1] + 1), np.float32)
    np.add.at(sums, (fold, action), np.column_stack([values, np.ones(len(values))]))
    others = (sums.sum(0) - sums)[fold, action]
    predicted = others[:, :-1] / (others[:, -1:] + PRIOR_COUNT)
    return np.asarray((np.square(values) - np.square(values - predicted)).sum(1))


def _columns(regions: Regions, *names: str) -> FloatArray:
    return np.stack([regions[name] for name in names], 1)
