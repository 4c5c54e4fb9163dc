"""Tries the layouts on one sample of random play, and selects the one that fits."""

from collections.abc import Callable, Iterable, Mapping
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

import numpy.typing as npt

from muzero.config.schema import Config
from muzero.envs.base import BatchedEnv, EnvSpec
from muzero.envs.layout import MAX_SIDE, array_sides
from muzero.envs.registry import make_env
from muzero.envs.task.allowance import Allowance, repeat_of
from muzero.envs.task.games import Games, play_games
from muzero.envs.task.random_play import RandomPlay
from muzero.envs.whole_batches import simulator_size
from muzero.layouts.base import BaseLayout, Layout, Match
from muzero.layouts.registry import all_layouts, tracked_layout

NO_STEPS = "every random move ended its episode"


@dataclass(frozen=True, kw_only=True)
class Sample:
    """What `Layout.detect` gets. Each kind of random play happens when it is first read."""

    config: Config
    spec: EnvSpec
    declared: Mapping[str, Any]
    """The environment's declaration; see `declaration`."""
    is_named: bool
    """Whether the command or the environment asks for one layout."""
    once: Callable[[str, Callable[[], Any]], Any]
    """Calls a function unless this run already has a result of that name."""
    played: Callable[[], RandomPlay]
    allowance: Allowance
    resources: ExitStack

    @property
    def steps(self) -> tuple[npt.NDArray[Any], ...]:
        """The numbers `[T, V]` before `T` moves of one player, the actions, and the numbers after.

        It needs `Layout.num_sample_steps`, and omits moves that ended an episode.
        """
        steps = self.played().steps
        assert steps is not None, "the layout must define num_sample_steps"
        return steps

    @cached_property
    def env(self) -> BatchedEnv:
        """One game of two players, to replay `games` in."""
        env = make_env(replace(self.config.env, staggered=False), 1)
        return self.resources.enter_context(closing(env))

    @cached_property
    def games(self) -> Games:
        """Whole games of two players."""
        return play_games(self.env)

    def take_steps(self, count: int | None = None) -> int:
        """Returns how many further steps the budget allows, of `count` or of a usual session."""
        cost = repeat_of(self.config.env) * simulator_size(self.config.env, self.spec)
        return self.allowance.take(count or self.allowance.num_moves, cost)


def why_no_layout(config: Config, spec: EnvSpec) -> str | None:
    """Returns why a single-player task has no layout, as far as its spaces show."""
    reasons = [each.why_unfit(config, spec) for each in all_layouts(Layout).values()]
    return None if None in reasons else _joined(reasons)


def layout_advice(spec: EnvSpec) -> str:
    """Returns what could give a single-player task a layout."""
    if spec.actions.is_row:
        return "it needs a Discrete action space"
    if spec.num_stacked_frames > 1:
        return "set it to 1 if one observation shows the whole state"
    sides = array_sides(spec.frame_shape, spec.layout)
    if not sides:
        return (
            "if the numbers are the cells of a board, reshape them to a Box with its rows and "
            "columns (see docs/one_player.md)"
        )
    if max(sides) <= MAX_SIDE:
        return "if it is a grid, give each cell one of a few integer codes (see docs/one_player.md)"
    return (
        f"if it shows a grid, return integer codes for up to {MAX_SIDE}x{MAX_SIDE} cells; if it "
        "shows objects in flat colours, return only that screen, as uint8 with 1 or 3 channels, "
        "without resizing or stacking it (see docs/one_player.md)"
    )


def select_layout(sample: Sample, wanted: str) -> Match | list[str]:
    """Returns the first layout that clearly fits, else the first that may, else the reasons.

    Args:
        wanted: The name of the only layout to try, or `any`.
    """
    config = sample.config
    layouts = [
        x for x in all_layouts(BaseLayout).values() if x.num_players == sample.spec.num_players
    ]
    if tracked := tracked_layout(config.env):
        layouts = [tracked]
    elif wanted != "any":
        layouts = [each for each in layouts if each.name == wanted]
    unfit = {each: each.why_unfit(config, sample.spec) for each in layouts}
    possible = [each for each, reason in unfit.items() if reason is None]
    if not possible:
        return [_joined(unfit.values()) or f"it is not for {sample.spec.num_players} player(s)"]

    doubtful: list[Match] = []
    reasons = []
    for layout in [each for each in possible if each.declarable in sample.declared] or possible:
        found = layout.detect(sample)
        if isinstance(found, str):
            reasons.append(found)
        elif found.is_doubtful:
            doubtful.append(found)
        elif doubtful and (hypothesis := doubtful[0].hypothesis):
            return _with_advice(found._replace(hypothesis=hypothesis), [hypothesis.doubt], sample)
        else:
            return _with_advice(found, reasons, sample)
    if doubtful:
        return doubtful[0]
    sides = array_sides(sample.spec.frame_shape, sample.spec.layout)
    if sample.spec.num_players == 1 and max(sides, default=0) > MAX_SIDE:
        # An image may have been meant for the layout that its size or dtype has ruled out.
        reasons += filter(None, unfit.values())
    return list(dict.fromkeys(reasons))


def _with_advice(match: Match, reasons: list[str], sample: Sample) -> Match:
    """Adds why a user's own game did not get a preferred layout, since they can change that."""
    if not reasons or sample.spec.num_players == 1 or sample.config.env.kind != "gym":
        return match
    return match._replace(evidence=f"{match.evidence or match.layout.summary}: {reasons[0]}")


def _joined(reasons: Iterable[str | None]) -> str:
    return ", and ".join(dict.fromkeys(filter(None, reasons)))
