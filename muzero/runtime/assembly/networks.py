"""Derives the network's specification from the environment."""

from typing import Any

from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.envs.layout import FrameLayout, ObservationPart
from muzero.envs.seats import SeatFrames, standardizes
from muzero.envs.states import AFTERSTATE
from muzero.network.base import NetworkSpec
from muzero.network.structured import StructuredSpec


def network_spec(config: Config, spec: EnvSpec) -> NetworkSpec:
    """Returns the properties of the environment that the network is built from."""
    fields: dict[str, Any] = dict(
        observation_shape=spec.observation_shape,
        observation_scale=spec.observation_scale,
        num_stacked_frames=spec.num_stacked_frames,
        num_actions=spec.num_actions,
        actions=spec.actions,
        action_factors=spec.action_factors,
        chance_channels=spec.newest_chance_channels,
        chance_factors=spec.chance_factors,
        shows_afterstates=AFTERSTATE in dict(spec.info_shapes),
        symmetries=spec.symmetries,
        state_layout=spec.state_layout,
        is_binary=spec.frame_dtype.kind == "b",
        discount=config.targets.discount or 1.0,
        num_players=spec.num_players,
        num_seats=spec.num_seats,
        has_turn_head=spec.turn_order == "repeated" or bool(config.network.turn_head),
        return_bounds=spec.return_bounds,
    )
    if spec.num_seats and standardizes(config.env):
        frames = SeatFrames(spec, config.env.num_stacked_frames)
        fields["standardized_features"] = frames.num_features
    layout = spec.layout
    if layout is None and getattr(config.network, "memory", "none") != "none":
        dtype, scale = spec.frame_dtype.name, spec.observation_scale
        layout = FrameLayout((ObservationPart("observation", spec.frame_shape, dtype, scale),))
    if layout is None:
        return NetworkSpec(**fields)
    return StructuredSpec(layout=layout, **fields)
