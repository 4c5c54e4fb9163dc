"""The settings that the chosen model ignores."""

from collections.abc import Iterator

from muzero.config.legacy import encoder_of, transition_of
from muzero.config.networks import NUM_CHANCE_CODES, MLPConfig, ResNetConfig
from muzero.config.schema import Config

Unused = Iterator[tuple[tuple[str, ...], str]]

_LEARNED_CODES = ("learner.afterstate_value_loss_weight", "learner.commitment_loss_weight")
_CHANCE = ("network.num_chance_codes", "learner.chance_loss_weight", *_LEARNED_CODES)
_FRAMES = ("network.transition_size", "network.scan_size", "network.region_planes")
LATENT_ONLY = (
    *("network.residual_dynamics", "network.entropy_bonus", "network.projection_size"),
    *("learner.value_loss", "learner.root_loss_weight", "learner.next_observations"),
    *("targets.bootstrap", "targets.td_lambda", "targets.correction", "targets.td_step_age"),
    *("targets.search_value_age", "targets.imitation_weight", "search.root_value"),
)
"""Settings that action values ignore."""
_ACTION_VALUES_ONLY = (
    "learner.imagination_weight",
    "learner.novelty_bonus",
    "network.embedding_size",
    "network.observes_mask",
    "network.relative_scales",
)
_NOT_WITH_SEATS = (
    *("search.num_simulations", "selfplay.num_simulations", "selfplay.reuse_subtree"),
    *("network.latent_size", "network.norm", "network.entropy_bonus", "learner.value_loss"),
    *("learner.num_unroll_steps", "targets.td_steps", "evaluation.max_opening_moves"),
)
_READ_BY = {
    "network.num_channels": ("conv", "motion", "glimpse", "grid"),
    "network.downsample": ("conv", "motion", "glimpse"),
    "network.global_pooling": ("grid",),
    "network.view_radius": ("grid",),
}
"""The encoders that use each setting."""


def unused_by_model(config: Config) -> Unused:
    """Yields the settings that the backbone, encoder and transition do not use, with the reason."""
    network = config.network
    for names, reason in _unused(config):
        prefix = "network."
        own = (
            name for name in names if prefix not in name or hasattr(network, name[len(prefix) :])
        )
        yield tuple(own), reason


def _unused(config: Config) -> Unused:
    network, transition = config.network, transition_of(config.network)
    if network.has_action_values:
        yield LATENT_ONLY, "network.action_values is true"
        if getattr(network, "embedding_size", 0) > 0 and config.learner.novelty_bonus > 0.0:
            yield ("learner.novelty_bonus",), "network.embedding_size is above 0"
    else:
        yield _ACTION_VALUES_ONLY, "network.action_values is not set"
    if config.env.seats:
        yield _NOT_WITH_SEATS, "env.seats is true, which uses neither a search nor a latent model"
    else:
        yield ("learner.policy_temperature",), "env.seats is false"
    if transition == "changes":
        names = ("network.num_dynamics_blocks", "network.spatial_policy")
        if network.kind == "mlp":
            names = ("network.latent_size", "network.residual_dynamics")
        yield names, "network.transition is changes, which has its own dynamics and policy head"
    elif network.kind == "resnet":
        yield ("network.global_pooling",), f"network.transition is {transition}"
    if transition != "frames":
        yield _FRAMES, f"network.transition is {transition}"
    if (network.kind, transition) == ("mlp", "frames"):
        reason = "network.transition is frames"
        yield ("network.latent_size", "network.residual_dynamics"), f"{reason}, not latent"
        # The presets of games with chance set the default number, whatever the model.
        codes = () if network.num_chance_codes == NUM_CHANCE_CODES else _CHANCE[:1]
        yield (*codes, *_LEARNED_CODES), f"{reason}, whose chance codes are the game's outcomes"
    elif transition != "codes":
        yield _CHANCE, f"network.transition is {transition}, without chance codes"
    if isinstance(network, MLPConfig):
        yield from _unused_by_encoder(network, config.env.num_stacked_frames)
    if isinstance(network, ResNetConfig) and network.value_prefix_size == 0:
        yield ("network.value_prefix_steps",), "network.value_prefix_size is 0"
    if network.kind == "custom" and not network.has_action_values:
        yield (
            ("network.size", "network.hidden_sizes"),
            "a custom network takes its widths from network.kwargs",
        )


def _unused_by_encoder(network: MLPConfig, num_frames: int) -> Unused:
    # Without the observation, `flat` and `conv` may both be possible.
    possible = {encoder_of(network, default) for default in ("flat", "conv")}
    for name, encoders in _READ_BY.items():
        if possible.isdisjoint(encoders):
            yield (name,), f"network.encoder is {' or '.join(sorted(possible))}"
    is_strided = network.memory == "none" and not possible.isdisjoint(("conv", "motion"))
    if network.action_values and not is_strided:
        reason = "action values use it only in the conv and motion encoders, without network.memory"
        yield ("network.norm",), reason
    if network.encoder == "motion" and (num_frames == 1 or network.memory != "none"):
        yield (
            ("network.encoder",),
            "it equals conv unless env.num_stacked_frames is above 1 and network.memory is none",
        )
