"""Snapshots of an evaluation episode for the run's report, made by replaying its actions."""

import json
import logging
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np

from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs.base import EnvSpec
from muzero.envs.rendering import Scene, Stage, make_stage
from muzero.envs.stacking import FrameStack
from muzero.evaluation.agent import BatchedAgent
from muzero.evaluation.imagined_line import draw_line, imagining_model, with_prediction
from muzero.host.durable import replace_file
from muzero.inference.local import LocalModel
from muzero.layouts.base import TrackedLayout
from muzero.metrics.png import png_url

logger = logging.getLogger(__name__)

STRIP = "episode.json"
"""Name of the snapshot file in a run's `evaluation` directory."""
MAX_IMAGES = 40
IMAGINED_MOVES = 5
_MAX_PIXELS = 240  # length of the longer side
# simulators can be slow: without a GPU, MuJoCo renders about ten frames per second
_MAX_SECONDS = 5.0
_Choose = Callable[[int, Scene], Any]
"""Returns the action for a move's number and position."""


def keep_strip(
    path: Path,
    config: EnvConfig,
    spec: EnvSpec,
    seed: int,
    actions: Sequence[Any],
    step: int,
    agent: BatchedAgent | None = None,
) -> None:
    """Replay the first episode of an evaluation and save snapshots of it.

    An episode of a batched simulator can depend on the rest of its batch, so `agent` plays a new
    one, of at most the same length. Any error is logged as a warning and only loses the snapshots.

    Args:
        path: JSON file to write.
        config: The environment that was evaluated.
        spec: Specification of that environment.
        seed: Seed with which the batch of environments was reset.
        actions: Actions of the first episode of the first environment.
        step: Learner step of the agent.
        agent: The evaluated agent, for a batched simulator and for its model's predictions.
    """
    try:
        title = f"the first evaluated episode of learner step {step}"
        if isinstance(config, OpenSpielConfig):
            positions = _play_game(config, seed, actions)
        else:
            if spec.is_batched:
                title, choose = f"an episode of learner step {step}", _live(spec, agent)
            else:
                choose = _recorded(spec, actions)
            if isinstance(spec.state_layout, TrackedLayout):
                title += f". {spec.state_layout.legend}"
            stage = make_stage(config, spec)
            model = imagining_model(getattr(agent, "model", None))
            positions = _play(stage, _stage_seed(config, seed), choose, len(actions), model)
        path.parent.mkdir(parents=True, exist_ok=True)
        # Write atomically, because the run's report reads this file.
        replace_file(path, json.dumps({"title": title, "positions": positions}).encode())
    except Exception as error:
        # Environments can raise any exception, and their rendering code is often untested.
        logger.warning("%s: could not render the evaluation episode: %s", spec.name, error)


def _stage_seed(config: EnvConfig, seed: int) -> int:
    if not isinstance(config, GymConfig):
        return seed
    from muzero.envs.gym.batched import episode_seed

    return episode_seed(seed, row=0, episode=0)


def _recorded(spec: EnvSpec, actions: Sequence[Any]) -> _Choose:
    def choose(number: int, scene: Scene) -> Any:
        if not spec.actions.is_valid(scene.legal[None], np.array([actions[number]]))[0]:
            raise ValueError(
                f"the same seed and actions gave another episode, in which move {number} is illegal"
            )
        return actions[number]

    return choose


def _live(spec: EnvSpec, agent: BatchedAgent | None) -> _Choose:
    if agent is None:
        raise ValueError("an episode of a batched simulator cannot be replayed without its agent")
    stack = FrameStack(spec, 1)

    def choose(number: int, scene: Scene) -> Any:
        stack.push(scene.frame[None])
        stack.reset_rows(np.array([number == 0]), scene.frame[None])
        return agent.act(stack.observation, scene.legal[None], None)[0].tolist()

    return choose


def _play(
    stage: Stage, seed: int, choose: _Choose, length: int, model: LocalModel | None
) -> list[dict[str, Any]]:
    shown, end = _shown(length), time.monotonic() + _MAX_SECONDS
    score, frames, actions = 0.0, [], []
    positions: dict[int, dict[str, Any]] = {}
    scenes: dict[int, Scene] = {}
    try:
        scene = stage.reset(seed)
        for number in range(length):
            action = choose(number, scene)
            if number in shown:
                positions[number] = _picture(scene) | _caption(number, score, stage.named(action))
                scenes[number] = scene
            if model is not None:
                frames.append(scene.frame.copy())
                actions.append(action)
            is_last = number + 1 == length or time.monotonic() > end
            scene = stage.step(action, draws=is_last or number + 1 in shown)
            score += scene.score
            if is_last or scene.is_over:
                break
        last = _picture(scene) | _caption(number + 1, score)
    finally:
        stage.close()
    # The model does not learn the state after an end, so the last move is left out.
    for number, position in positions.items():
        if model is None or not (line := actions[:-1][number : number + IMAGINED_MOVES]):
            continue
        scene = scenes[number]
        if not isinstance(scene.picture, str):
            marked = with_prediction(model, scene.picture, scene.frame, line)
            position |= _picture(replace(scene, picture=marked))
        if (imagined := draw_line(model, frames[number:][: len(line) + 1], line)) is not None:
            position["imagined"] = png_url(imagined)
    return [*positions.values(), last]


def _play_game(config: OpenSpielConfig, seed: int, actions: Sequence[Any]) -> list[dict[str, Any]]:
    """Replay a single-player OpenSpiel game, using its text form as the snapshots."""
    # keeps OpenSpiel optional for other environments
    from muzero.envs.open_spiel.batched import OpenSpielEnv

    shown, env = _shown(len(actions)), OpenSpielEnv(config, 1)
    score, positions = 0.0, []
    env.reset(seed)
    for number, action in enumerate(actions):
        (state,) = env.states([0])
        if number in shown:
            caption = _caption(number, score, state.action_to_string(action))
            positions.append({"board": str(state)} | caption)
        score += float(env.step(np.array([action])).score[0])
    return positions


def _shown(length: int) -> set[int]:
    """Return the evenly spaced steps to show."""
    return set(np.linspace(0, length - 1, MAX_IMAGES).round().astype(int).tolist())


def _caption(number: int, score: float, move: str = "") -> dict[str, str]:
    return {"who": "", "move": move, "note": f"step {number}, score {score:g}"}


def _picture(scene: Scene) -> dict[str, str]:
    picture = scene.picture
    if isinstance(picture, str):
        return {"board": picture}
    every = -(-max(picture.shape[:2]) // _MAX_PIXELS)
    return {"picture": png_url(np.ascontiguousarray(picture[::every, ::every]))}
