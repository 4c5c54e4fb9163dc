"""The settings that the chosen model ignores."""

from collections.abc import Iterator

from muzero.config.networks import FRAMES_SETTINGS, MLPConfig, ResNetConfig
from muzero.config.schema import Config

Unused = Iterator[tuple[tuple[str, ...], str]]

_READ_WITH = {
    ("network.latent_size", "network.residual_dynamics"): ("latent", "codes"),
    ("network.num_dynamics_blocks", "network.spatial_policy"): ("latent", "codes", "frames"),
    FRAMES_SETTINGS: ("frames",),
    ("learner.afterstate_value_loss_weight", "learner.commitment_loss_weight"): ("codes",),
    ("network.num_chance_codes",): ("codes",),
    ("learner.chance_loss_weight",): ("codes", "mlp frames"),
    ("network.pooled_legality", "network.pooled_transition", "network.plane_sums"): ("changes",),
    ("network.move_head", "network.global_pooling", "learner.unroll_fraction"): ("changes",),
    ("learner.legal_loss_weight", "learner.decay_transition", "network.line_size"): ("changes",),
}
"""The transitions, backbones or pairs of them that use each setting."""
_READ_BY = {
    "network.num_channels": ("conv", "motion", "glimpse", "grid"),
    "network.downsample": ("conv", "motion", "glimpse"),
    "network.view_radius": ("grid",),
}
"""The encoders that use each setting."""


def unused_by_model(config: Config) -> Unused:
    """Yields the settings that the backbone, encoder and transition do not use, with the reason."""
    network, transition = config.network, config.network.built_transition
    model = {network.kind, transition, f"{network.kind} {transition}"}
    for names, readers in _READ_WITH.items():
        if model.isdisjoint(readers):
            yield names, f"network.transition is {transition}"
    if isinstance(network, MLPConfig):
        yield from _unused_by_encoder(network, config.env.num_stacked_frames)
    if isinstance(network, ResNetConfig) and network.value_prefix_size == 0:
        yield ("network.value_prefix_steps",), "network.value_prefix_size is 0"
    if isinstance(network, ResNetConfig) and transition != "latent":
        yield ("network.layers",), f"network.transition is {transition}"
    if network.kind == "custom":
        yield (
            ("network.size", "network.hidden_sizes"),
            "a custom network takes its widths from network.kwargs",
        )


def possible_encoders(network: MLPConfig) -> set[str]:
    """Returns the encoders that the network may get, without knowing the observations."""
    return {"flat", "conv"} if network.encoder == "auto" else {network.encoder}


def _unused_by_encoder(network: MLPConfig, num_frames: int) -> Unused:
    possible = possible_encoders(network)
    for name, encoders in _READ_BY.items():
        if possible.isdisjoint(encoders):
            yield (name,), f"network.encoder is {' or '.join(sorted(possible))}"
    if network.encoder == "motion" and (num_frames == 1 or network.memory != "none"):
        yield (
            ("network.encoder",),
            "it equals conv unless env.num_stacked_frames is above 1 and network.memory is none",
        )
