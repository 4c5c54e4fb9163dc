"""Pictures of an evaluated episode, for the run's report: it is played once more, by the actions that were made."""

import base64
import json
import logging
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np

from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs.base import EnvSpec
from muzero.envs.stage import Scene, Stage, make_stage
from muzero.host.durable import replace_file
from muzero.metrics.png import encode_png

logger = logging.getLogger(__name__)

STRIP = "episode.json"
"""Where a run's folder `evaluation` keeps them."""
MOST_PICTURES = 40
_MOST_PIXELS = 240  # of the longer side
_MOST_SECONDS = 5.0  # a simulator may be slow, and MuJoCo draws ten pictures a second without a GPU


def keep_strip(
    path: Path, config: EnvConfig, spec: EnvSpec, seed: int, actions: Sequence[Any], step: int
) -> None:
    """Write pictures of the first row's first episode in a batch of `config` that was reset with `seed`.

    What goes wrong is told, and costs no more than the pictures.

    Args:
        step: Learner step of the agent.
    """
    try:
        if isinstance(config, OpenSpielConfig):
            positions = _play_game(config, seed, actions)
        else:
            positions = _play(make_stage(config, spec), _stage_seed(config, seed), actions)
        title = f"the first evaluated episode of learner step {step}"
        path.parent.mkdir(parents=True, exist_ok=True)
        # Whole or not at all: the run's report reads it.
        replace_file(path, json.dumps({"title": title, "positions": positions}).encode())
    except Exception as error:
        # Environments may raise anything, and drawing is not what they are tested by.
        logger.warning("%s: there are no pictures of an episode: %s", spec.name, error)


def _stage_seed(config: EnvConfig, seed: int) -> int:
    if not isinstance(config, GymConfig):
        return seed
    from muzero.envs.gym import episode_seed

    return episode_seed(seed, row=0, episode=0)


def _play(stage: Stage, seed: int, actions: Sequence[Any]) -> list[dict[str, Any]]:
    shown, end = _shown(actions), time.monotonic() + _MOST_SECONDS
    score, positions = 0.0, []
    try:
        scene = stage.reset(seed)
        for number, action in enumerate(actions):
            if number in shown:
                positions.append(_picture(scene) | _told(number, score, stage.named(action)))
            is_last = number + 1 == len(actions) or time.monotonic() > end
            scene = stage.step(action, draws=is_last or number + 1 in shown)
            score += scene.score
            if is_last:
                break
        positions.append(_picture(scene) | _told(number + 1, score))
    finally:
        stage.close()
    return positions


def _play_game(config: OpenSpielConfig, seed: int, actions: Sequence[Any]) -> list[dict[str, Any]]:
    """Of a board game for one player, which is drawn as its text."""
    from muzero.envs.open_spiel import OpenSpielEnv  # other games need no OpenSpiel

    shown, env = _shown(actions), OpenSpielEnv(config, 1)
    score, positions = 0.0, []
    env.reset(seed)
    for number, action in enumerate(actions):
        (state,) = env.states([0])
        if number in shown:
            told = _told(number, score, state.action_to_string(action))
            positions.append({"board": str(state)} | told)
        score += float(env.step(np.array([action])).score[0])
    return positions


def _shown(actions: Sequence[Any]) -> set[int]:
    """Steps to show, evenly spaced."""
    return set(np.linspace(0, len(actions) - 1, MOST_PICTURES).round().astype(int).tolist())


def _told(number: int, score: float, move: str = "") -> dict[str, str]:
    return {"who": "", "move": move, "note": f"step {number}, score {score:g}"}


def _picture(scene: Scene) -> dict[str, str]:
    picture = scene.picture
    if isinstance(picture, str):
        return {"board": picture}
    every = -(-max(picture.shape[:2]) // _MOST_PIXELS)
    png = encode_png(np.ascontiguousarray(picture[::every, ::every]))
    return {"picture": f"data:image/png;base64,{base64.b64encode(png).decode()}"}
