"""Real positions of an agent's environment, with what the agent makes of them.

An export is traced on them and has to reproduce the agent's results.

Shapes: `N` positions, `S` stacked frames, `A` policy outputs, `*O` shape of an observation.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
import numpy.typing as npt
from gymnasium import spaces

from muzero.deploy.policy import HAS_PREVIOUS, TO_PLAY
from muzero.deploy.preprocessing import Preprocessing
from muzero.envs.gym.frames import MASK
from muzero.evaluation.agent import Agent
from muzero.evaluation.choice import Frames
from muzero.inference.rules import plant_roots

NUM_POSITIONS = 48
LONGEST_EPISODE = 24
"""Episodes are abandoned after this many moves, so that several first positions are included."""

Arrays = dict[str, npt.NDArray[Any]]


@dataclass(frozen=True, slots=True)
class Playthrough:
    """`N` consecutive positions."""

    inputs: Arrays
    """The inputs of `policy.onnx`, as the environment provided them."""
    mask_layout: str | None
    """That of the input `action_mask`; None if the environment gave no mask."""
    observation: npt.NDArray[Any]
    """`[N, *O]` what the agent passed to its network."""
    legal: npt.NDArray[np.bool_]
    """`[N, A]` the masks that it passed with them."""
    outputs: Arrays
    """The agent's results, named as the outputs of `policy.onnx`."""


class _RecordedFrames(Frames):
    newest: npt.NDArray[Any]

    def see(self, frame: npt.NDArray[Any]) -> npt.NDArray[Any]:
        self.newest = super().see(frame)
        return self.newest


def play_through(agent: Agent, env: Any, steps: Preprocessing) -> Playthrough:
    """Plays in the result of `agent.make_env` with `agent.choose`; the agent must not search."""
    agent.frames = frames = _RecordedFrames(agent.frames.num_stacked_frames)
    rng, num_frames = np.random.default_rng(0), steps.spec.num_stacked_frames
    is_tracked = agent.env_config is not None and agent.env_config.tracker is not None
    inputs: list[Arrays] = []
    outputs: list[Arrays] = []
    observations, masks, legal = [], [], []
    while len(inputs) < NUM_POSITIONS:
        observation, info = env.reset(seed=len(inputs))
        agent.reset()
        action, recent = None, list[Arrays]()
        for _ in range(min(LONGEST_EPISODE, NUM_POSITIONS - len(inputs))):
            choice = agent.choose(observation, info, previous_action=action)
            seen = frames.newest[0] if is_tracked else observation
            frame = _frame_inputs(steps, seen, info, action)
            recent = [*recent[1:], frame] if recent else [frame] * num_frames
            inputs.append(frame if num_frames == 1 else _stacked(recent))
            masks.append(_mask(steps, observation, info))
            observations.append(frames.newest)
            legal.append(_legal(steps, observation, info))
            root = plant_roots(agent.model, frames.newest, None, legal[-1][None])
            outputs.append(
                {field.name: field.of(choice.action) for field in steps.action_fields}
                | {"expected_return": np.array(choice.value)}
                | {"policy_logits": root.prior_logits[0].copy()}
            )
            action = choice.action
            if isinstance(env.action_space, spaces.Discrete) and rng.random() < 0.5:
                action = int(rng.choice(list(choice.policy)))  # an agent alone may not move
            observation, _, terminated, truncated, info = env.step(action)
            if terminated or truncated:
                break
    given, layout = _stacked(inputs), None
    if first := next(filter(None, masks), None):
        layout, everything = first[0], np.ones_like(first[1])
        given[MASK] = np.stack([everything if mask is None else mask[1] for mask in masks])
    return Playthrough(
        given, layout, np.concatenate(observations), np.stack(legal), _stacked(outputs)
    )


def _frame_inputs(
    steps: Preprocessing, observation: Any, info: Mapping[str, Any], action: Any
) -> Arrays:
    """Returns the inputs that belong to one frame, given the action that led to it."""
    arrays = {field.name: field.of(observation) for block in steps.blocks for field in block.fields}
    for field in (field for block in steps.blocks for field in block.previous_action):
        unused = np.zeros(field.space.shape or (), field.space.dtype)
        arrays[field.name] = unused if action is None else field.of(action)
        arrays[HAS_PREVIOUS] = np.array(action is not None)
    if steps.to_play_value is not None:
        arrays[TO_PLAY] = np.array(info[TO_PLAY], np.int64)
    return arrays


def _given_mask(observation: Any, info: Mapping[str, Any]) -> Any:
    mask = info.get(MASK)
    return observation.get(MASK) if mask is None and isinstance(observation, Mapping) else mask


def _legal(
    steps: Preprocessing, observation: Any, info: Mapping[str, Any]
) -> npt.NDArray[np.bool_]:
    if (mask := _given_mask(observation, info)) is None:
        return np.ones(steps.spec.num_actions, np.bool_)
    return steps.actions.legal(mask, MASK)


def _mask(
    steps: Preprocessing, observation: Any, info: Mapping[str, Any]
) -> tuple[str, npt.NDArray[np.bool_]] | None:
    mask = _given_mask(observation, info)
    return None if mask is None else steps.actions.masks.flattened(mask, MASK)


def _stacked(rows: Sequence[Arrays]) -> Arrays:
    return {name: np.stack([row[name] for row in rows]) for name in rows[0]}
