"""Fills in the settings of action values that are null in older runs."""

from dataclasses import replace

from muzero.config.environments import AtariConfig
from muzero.config.networks import CustomNetworkConfig, MLPConfig
from muzero.config.schema import Config
from muzero.envs.registry import make_spec
from muzero.train.resolve import recorded
from muzero.train.resolve.command import source_config
from muzero.train.resolve.probe import Probe


def fit_action_values(config: Config, probe: Probe) -> tuple[Config, str | None]:
    """Chooses `network.observes_mask` and `network.relative_scales`.

    Both add tensors to the network, so a warm start takes them from its source.

    Returns:
        The config, and a log message if the network observes masks.
    """
    network = config.network
    if not isinstance(network, MLPConfig | CustomNetworkConfig) or not network.action_values:
        return config, None
    observes, relative, reason = network.observes_mask, network.relative_scales, None
    source = source_config(config)
    if source is not None and source is not config and source.network.has_action_values:
        assert isinstance(source.network, MLPConfig | CustomNetworkConfig)
        observes = bool(source.network.observes_mask) if observes is None else observes
        relative = bool(source.network.relative_scales) if relative is None else relative
    if observes is None and (observes := _has_illegal_actions(config, probe)):
        reason = "some actions are illegal, so the network sees which: network.observes_mask=true"
    network = replace(network, observes_mask=observes, relative_scales=relative is not False)
    return replace(config, network=network), reason


def _has_illegal_actions(config: Config, probe: Probe) -> bool:
    spec = make_spec(config.env)
    if spec.actions.num_coordinates or isinstance(config.env, AtariConfig):
        return False
    if config.data.offline:
        return recorded.has_illegal_actions(config)
    return probe.result(config.env).has_illegal_actions
