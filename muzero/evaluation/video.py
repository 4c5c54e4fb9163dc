"""Video of an episode with the search value plotted next to it."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import numpy as np
from PIL import Image, ImageDraw

from muzero.config.environments import EnvConfig, OpenSpielConfig
from muzero.envs.registry import make_spec
from muzero.envs.rendering import Scene, make_stage
from muzero.envs.stacking import FrameStack
from muzero.evaluation.agent import Agent
from muzero.metrics.formatting import format_score

FORMATS = (".gif", ".webp")
_HEIGHT, _PANEL = 240, 200  # frame height and side panel width, in pixels
_PAPER, _INK, _CURVE = (250, 250, 250), (30, 30, 30), (200, 60, 30)


@dataclass(slots=True)
class EpisodeLog:
    """Values, actions and score of an episode, filled in as it is played."""

    values: list[float] = field(default_factory=list)
    """Search value of each position, in the scaled units used for training."""
    actions: list[str] = field(default_factory=list)
    score: float = 0.0
    """The environment's raw score."""


def check_video(path: Path, config: EnvConfig) -> None:
    """Raise ValueError if the format is unsupported, or it is a board game."""
    if path.suffix not in FORMATS:
        raise ValueError(f"video={path} must end in {' or '.join(FORMATS)}")
    if isinstance(config, OpenSpielConfig):
        raise ValueError(
            f"video={path}: {config.name} is a board game; replay its games with muzero-inspect "
            "show=game"
        )


def write_video(path: Path, config: EnvConfig, agent: Agent, *, seed: int) -> EpisodeLog:
    """Play one episode and write it as a real-time video with one frame per step.

    Call `check_video` first to validate the arguments.
    """
    spec, log = make_spec(config), EpisodeLog()
    stage = make_stage(config, spec)

    def frames() -> Iterator[Image.Image]:
        stack = FrameStack(spec, 1)
        scene = stage.reset(seed)
        judge = agent.judge
        if isinstance(agent, Agent) and agent.actor.planner is not None:
            agent.reset()
            judge = partial(agent.judge, episodes=[0])
        stack.reset_rows(np.ones(1, np.bool_), scene.frame[None])
        while not scene.is_over:
            actions, values = judge(stack.observation, scene.legal[None], scene.states)
            log.values.append(float(values[0]))
            log.actions.append(stage.named(actions[0]))
            yield _draw(scene, log)
            scene = stage.step(actions[0])
            log.score += scene.score
            stack.push(scene.frame[None])

    path.parent.mkdir(parents=True, exist_ok=True)
    # Browsers display frames shorter than 20 ms for 100 ms.
    duration = max(round(1000.0 / stage.steps_per_second), 20)
    drawn = frames()
    try:
        next(drawn).save(path, save_all=True, append_images=drawn, duration=duration, loop=0)
    finally:
        stage.close()
    return log


def _draw(scene: Scene, log: EpisodeLog) -> Image.Image:
    if isinstance(scene.picture, str):
        game = Image.new("RGB", (2 * _HEIGHT, _HEIGHT), _PAPER)
        ImageDraw.Draw(game).multiline_text((12, 10), scene.picture, fill=_INK)
    else:
        game = Image.fromarray(scene.picture)
    width = round(game.width * _HEIGHT / game.height)
    frame = Image.new("RGB", (width + _PANEL, _HEIGHT), _PAPER)
    frame.paste(game.resize((width, _HEIGHT)))
    pen = ImageDraw.Draw(frame)
    lines = (
        f"step {len(log.values)}",
        f"score {log.score:g}",
        f"value {format_score(log.values[-1], decimals=3)}",
        log.actions[-1],
    )
    pen.multiline_text((width + 12, 10), "\n".join(lines), fill=_INK, font_size=16, spacing=6)
    # Plot the most recent values, scaled to the range of the episode so far.
    left, top, bottom = width + 12, 120, _HEIGHT - 16
    recent = np.array(log.values[-(_PANEL - 24) :])
    low, high = min(log.values), max(log.values)
    heights = bottom - (recent - low) / max(high - low, 1e-6) * (bottom - top)
    pen.line([(left + x, y) for x, y in enumerate(heights.tolist())], fill=_CURVE, width=2)
    return frame
