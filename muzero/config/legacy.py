"""What exists only so that released settings, presets and saved runs keep working.

Before `network.encoder` and `network.transition` existed, widths and switches selected the model.
This is the only place where they still do.
"""

from collections.abc import Mapping, Sequence

from muzero.config.networks import MLPConfig, NetworkConfig

LISTED_NETWORKS = ("mlp", "resnet", "resnet_atari", "board", "grid", "table", "sprites", "custom")
"""The presets that the help and the manual list. Recipes and older commands use the others."""
FRAMES_SETTINGS = ("network.transition_size", "network.scan_size", "network.region_planes")
"""The settings that only `network.transition=frames` uses."""


def transition_of(network: NetworkConfig) -> str:
    """Returns `network.transition`, or if it is null, the one that the widths select."""
    if network.transition is not None:
        return network.transition
    if getattr(network, "transition_size", 0) > 0:
        return "frames"
    return "codes" if network.num_chance_codes > 0 else "latent"


def encoder_of(network: MLPConfig, default: str) -> str:
    """Returns `network.encoder`, or if it is null or `auto`, the one that older settings select.

    Args:
        default: The encoder if no setting asks for convolutions.
    """
    if network.encoder not in (None, "auto"):
        return network.encoder
    if network.global_pooling:
        return "grid"
    if network.num_channels > 0 or default == "conv":
        return "motion" if network.frame_differences else "conv"
    return default


def listed(groups: Mapping[str, Sequence[str]]) -> dict[str, Sequence[str]]:
    """Returns the options of the config groups without the unlisted network presets."""
    return {**groups, "network": LISTED_NETWORKS}
