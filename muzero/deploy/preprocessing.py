"""An agent's interface as plain data: the steps from observations and to actions.

`agent.json` states these steps, and `policy.onnx` is built from them, so verifying the model also
verifies their description. They are read from the converters that the agent itself uses.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

import numpy as np
from gymnasium import Space, spaces

from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs.base import EnvSpec
from muzero.envs.gym.actions import GymActions
from muzero.envs.gym.adapter import make_row
from muzero.envs.gym.frames import ACTION_PATH, GymFrames, Leaf
from muzero.envs.gym.spaces import compact, describe_space


@dataclass(frozen=True, slots=True)
class Field:
    """An input or output of `policy.onnx`: one leaf of an observation or of an action."""

    name: str
    path: tuple[Any, ...]
    """The keys and indices that lead to the leaf."""
    space: Space[Any]

    def of(self, value: Any) -> np.ndarray[Any, Any]:
        """Extracts the leaf from one observation or action, as a new array."""
        for key in self.path:
            value = value[key]
        return np.array(value, self.space.dtype)

    def described(self) -> dict[str, Any]:
        """Returns the field as JSON types, with null for an infinite bound."""
        space = describe_space(self.space)
        for key in space.keys() & {"low", "high"}:
            space[key] = np.where(np.isfinite(space[key]), space[key], np.array(None)).tolist()
        path = [key if isinstance(key, str | int) else repr(key) for key in self.path]
        return {"name": self.name, "path": path, "space": space}


@dataclass(frozen=True, slots=True, kw_only=True)
class Block:
    """Fields that are converted together; a frame is one block unless its parts are packed."""

    fields: tuple[Field, ...]
    previous_action: tuple[Field, ...] = ()
    input_shape: tuple[int, ...]
    offset: Any = None
    divisor: Any = None
    channels_last: bool = False
    shape: tuple[int, ...]
    mean: Any = None
    std: Any = None
    dtype: str

    def described(self) -> dict[str, Any]:
        """Returns the block as JSON types."""
        return {name: getattr(self, name) for name in self.__slots__} | {
            "fields": [field.described() for field in self.fields],
            "previous_action": [field.described() for field in self.previous_action],
        }


@dataclass(frozen=True, slots=True, kw_only=True)
class Preprocessing:
    """All steps between an environment and its network."""

    spec: EnvSpec
    blocks: tuple[Block, ...]
    to_play_value: float | None = None
    """A frame ends with the player to move times this; None if it is not appended."""
    actions: GymActions
    action_fields: tuple[Field, ...]
    player_1_actions: list[int] | None = None
    """`Numbering.mirror`. The observation then has the player to move as an extra last feature."""
    reward_scale: float = 1.0

    @classmethod
    def of(cls, config: EnvConfig, spec: EnvSpec, env: Any) -> "Preprocessing":
        """Returns the steps of an agent whose `make_env` returned `env`."""
        space = env.observation_space
        if config.tracker:  # tracking keeps state, so it cannot be a part of a model
            space = spaces.Box(-np.inf, np.inf, spec.frame_shape, np.float32)
        if isinstance(config, GymConfig):
            steps = _of_gym(config, spec)
            return replace(steps, blocks=(_unchanged(space, spec),)) if config.tracker else steps
        mirror = None
        if isinstance(config, OpenSpielConfig):
            from muzero.envs.open_spiel.games.features import (
                numbering_of,  # only they need OpenSpiel
            )

            mirror = numbering_of(config).mirror
        return cls(
            spec=spec,
            blocks=(_unchanged(space, spec),),
            actions=GymActions(spec.name, env.action_space),
            action_fields=(Field("action", (), env.action_space),),
            player_1_actions=None if mirror is None else mirror.tolist(),
        )


def _unchanged(space: spaces.Box, spec: EnvSpec) -> Block:
    return Block(
        fields=(Field("observation", (), space),),
        input_shape=space.shape,
        shape=space.shape,
        dtype="uint8" if spec.frame_dtype == np.uint8 else "float32",
    )


def _of_gym(config: GymConfig, spec: EnvSpec) -> Preprocessing:
    with make_row(config) as row:
        frames, actions = row.frames, row.actions
    action_leaves = list(_action_leaves(actions.space))
    previous = _fields("previous_action", action_leaves)
    leaves = [leaf for each in frames.converters for leaf in each.leaves if leaf[0] != ACTION_PATH]
    named = {field.path: field for field in _fields("observation", leaves)}
    return Preprocessing(
        spec=spec,
        blocks=tuple(_block(each, named, previous) for each in frames.converters),
        to_play_value=float(frames.player_value) if spec.num_players == 2 else None,
        actions=actions,
        action_fields=_fields("action", action_leaves),
        reward_scale=config.reward_scale or 1.0,
    )


def _block(frames: GymFrames, named: dict[Any, Field], previous: tuple[Field, ...]) -> Block:
    paths, normalizer = [path for path, _ in frames.leaves], frames.normalizer
    offset, divisor = map(compact, frames.scaling) if frames.scaling else (None, None)
    return Block(
        fields=tuple(named[path] for path in paths if path in named),
        previous_action=previous if ACTION_PATH in paths else (),
        input_shape=tuple(map(int, frames.box_shape or [np.prod(frames.shape)])),
        offset=offset,
        divisor=divisor,
        channels_last=frames.channels_last,
        shape=tuple(map(int, frames.shape)),
        mean=normalizer and compact(normalizer.mean),
        std=normalizer and compact(normalizer.std),
        dtype=frames.frame_dtype.name,
    )


def _fields(prefix: str, leaves: Sequence[Leaf]) -> tuple[Field, ...]:
    """Gives each leaf that holds a number a distinct name."""
    fields: dict[str, Field] = {}
    for path, space in leaves:
        name = ".".join(map(str, (prefix, *path)))
        while name in fields:
            name += "_"
        if spaces.flatdim(space):
            fields[name] = Field(name, path, space)
    return tuple(fields.values())


def _action_leaves(space: Space[Any], path: tuple[Any, ...] = ()) -> Iterator[Leaf]:
    if isinstance(space, spaces.Dict | spaces.Tuple):
        inner = space.spaces.items() if isinstance(space, spaces.Dict) else enumerate(space.spaces)
        for key, part in inner:
            yield from _action_leaves(part, (*path, key))
    else:
        yield path, space
