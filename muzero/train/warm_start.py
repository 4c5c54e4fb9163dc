"""`init_from=RUN`: starts a new run from the weights of another run's agent."""

import logging
import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from torch import Tensor

from muzero.checkpoint import Checkpoint
from muzero.config.schema import Config
from muzero.network.growth import Growth, GrowthError
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.initial_weights import InitialWeights
from muzero.runtime.growth import check_growth, map_networks
from muzero.runtime.periodic_evaluation.rating import RatedWeights
from muzero.runtime.players import acting_weights, open_checkpoint
from muzero.train.resolve.inheritance import saved_config, source_folder

logger = logging.getLogger(__name__)


def read_initial_weights(config: Config) -> Config:
    """Returns the config with the weights of `init_from`, and logs which tensors did not fit.

    If this run's network is larger, they are loaded into one of the source's size, which is grown.

    Raises:
        ValueError: The source has no usable checkpoint, or none of its weights fit.
    """
    name = config.init_from or ""
    source = source_folder(name)
    try:
        checkpoint = open_checkpoint(source)
        saved, step = acting_weights(checkpoint)
    except ValueError as error:
        raise ValueError(f"init_from={name}: {error}") from error
    theirs = saved_config(source)
    builder = Builder.of(replace(config, init_from=None))
    smaller, growth = _smaller_network(builder, theirs)
    new = smaller.network().state_dict()
    fitting, skipped = match_tensors(saved, new)
    # Normalization layers and counters fit almost any network, and are useless on their own.
    if not any(tensor.dim() > 1 for tensor in fitting.values()):
        example = next(iter(skipped.items()), ("the network", "has no weight matrix"))
        raise ValueError(
            f"init_from={name}: none of its weights fit this run's network ({': '.join(example)}). "
            f"Use the network settings in {source / 'config.yaml'}, or omit init_from="
        )
    logger.info(
        "init_from: loaded %d of %d tensors from learner step %d of %s",
        len(fitting),
        len(new),
        step,
        source,
    )
    if skipped:
        lines = "".join(f"\n- {tensor}: {reason}" for tensor, reason in skipped.items())
        logger.warning("init_from: these tensors were not loaded:%s", lines)

    weights = {**new, **fitting}
    is_complete = all(name.startswith("auxiliary_losses.") for name in skipped)
    if growth is not None:
        loaded, weights = weights, growth.weights(weights)
        try:
            check_growth(smaller, builder, loaded, weights)
            logger.info("init_from: the network has grown, and keeps what was loaded")
        except GrowthError as error:
            logger.warning("init_from: the weights were copied, but %s", error)
            is_complete = False

    is_same_game = theirs is not None and theirs.env.name == config.env.name
    elo = _newest_rating(checkpoint) if is_complete and is_same_game else 0.0
    return replace(config, init_from=InitialWeights.of(str(source), weights, elo))


def _smaller_network(builder: Builder, source: Config | None) -> tuple[Builder, Growth | None]:
    """Returns a builder with the source's sizes where those are smaller, and the map from it.

    If there is nothing to grow from, that is `builder` itself, and there is no map.
    """
    ours = builder.config.network
    if source is None or not ours.reads_layout or source.network.kind != ours.kind:
        return builder, None
    sizes: dict[str, Any] = {
        name: list(map(min, size, ours.widths[name], strict=False))
        if isinstance(size, list)
        else min(size, ours.widths[name])
        for name, size in source.network.widths.items()
    }
    if source.network.target == ours.target:  # its arguments may be sizes too
        sizes["kwargs"] = source.network.kwargs
    if (network := replace(ours, **sizes)) == ours:
        return builder, None

    smaller = replace(builder, config=replace(builder.config, network=network))
    try:
        return smaller, map_networks(smaller, builder)
    except ValueError as error:
        logger.warning("init_from: the network cannot grow from the source's: %s", error)
        return builder, None


def _newest_rating(checkpoint: Checkpoint) -> float:
    rated = RatedWeights()
    rated.restore(checkpoint)
    return rated.opponents[-1].elo if rated.opponents else 0.0


def match_tensors(
    saved: Mapping[str, Tensor], new: Mapping[str, Tensor]
) -> tuple[dict[str, Tensor], dict[str, str]]:
    """Returns the saved tensors that fit a state dict, and the reason for each that does not.

    Tensors are matched by name and shape. A layer is loaded completely or not at all, since a
    trained bias means nothing next to untrained weights.
    """
    skipped: dict[str, str] = {}
    for name, tensor in new.items():
        if name not in saved:
            skipped[name] = "not in the source"
        elif saved[name].shape != tensor.shape:
            skipped[name] = f"{list(saved[name].shape)} in the source, {list(tensor.shape)} here"
    # Tensors of the network itself have no prefix, and do not form a layer.
    layers = {_layer(name) for name in skipped} - {""}
    for name in new:
        if _layer(name) in layers:
            skipped.setdefault(name, "another tensor of its layer does not fit")
    fitting = {name: saved[name] for name in new if name not in skipped}
    return fitting, skipped | {name: "not in this network" for name in saved if name not in new}


def _layer(name: str) -> str:
    """Returns a tensor's module, and its index if that holds several layers (`weight_0`)."""
    module, _, leaf = name.rpartition(".")
    index = re.search(r"_\d+$", leaf)
    return module + index[0] if module and index else module
