"""Validates a whole config and reports all of its problems together.

Whether the network's settings fit each other and the environment is checked when the network is
built, in `muzero.network.checks`.
"""

import math
from collections.abc import Iterator
from typing import Any

from muzero.config.algorithms import algorithm_problems
from muzero.config.checks import layouts
from muzero.config.checks.data import data_problems
from muzero.config.checks.dynamics import switching_problems
from muzero.config.checks.evaluation import (
    comparison_problems,
    evaluation_problems,
    gatekeeping_problems,
)
from muzero.config.checks.facts import Facts
from muzero.config.checks.learning import learning_problems
from muzero.config.checks.problem import Problem
from muzero.config.checks.runtime import runtime_problems
from muzero.config.checks.selfplay import league_problems, selfplay_problems
from muzero.config.checks.single import single_problems
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.config.supports import fit_supports, transform


def check(config: Config, **known: Any) -> None:
    """Rejects an invalid config. Checks that need `Facts` other than the `known` are skipped.

    Raises:
        ValueError: Lists all problems, one per line.
    """
    found = problems(config, Facts(**known))
    if len(found) == 1:
        raise ValueError(str(found[0]))
    if found:
        raise ValueError(
            "\n".join([f"{len(found)} settings cannot work:", *(f"- {line}" for line in found)])
        )


def check_for_playing(config: Config) -> None:
    """Adapts a run's config for playing instead of training, and validates it.

    Reanalyze and the pipelined search are turned off. Playing uses neither, and
    `search.dynamics=rules`, which supports neither, must work with every run. Learned states
    rule that out anyway, and their config is valid only with reanalyze.
    """
    config.search.pipelined = False
    if not config.network.num_latent_steps:
        config.reanalyze.fresh_fraction = 0.0
    check(config)


def problems(config: Config, facts: Facts | None = None) -> list[Problem]:
    """Returns all problems of a config."""
    facts = facts or Facts()
    found = list(single_problems(config))
    for check_one in (_consistency, _chance_codes, _afterstates, _support, _search, _sampling):
        found.extend(check_one(config, facts))
    found.extend(algorithm_problems(config))
    found.extend(selfplay_problems(config))
    found.extend(learning_problems(config, facts))
    found.extend(data_problems(config))
    found.extend(runtime_problems(config))
    found.extend(evaluation_problems(config))
    found.extend(comparison_problems(config, facts))
    found.extend(gatekeeping_problems(config, facts))
    found.extend(league_problems(config, facts.num_players))
    return found


def _consistency(config: Config, facts: Facts) -> Iterator[Problem]:
    if config.learner.consistency_loss_weight > 0 and config.network.projection_size == 0:
        yield Problem(
            "learner.consistency_loss_weight",
            f"is {config.learner.consistency_loss_weight:g}, but network.projection_size is 0, so "
            "there is no projection head",
            "set it to about 512, or the weight to 0",
        )


def _has_chance_nodes(config: Config) -> bool:
    """Returns whether the learned model has chance nodes."""
    network = config.network
    return network.transition == "codes" or (network.kind, network.transition) == ("mlp", "frames")


def _chance_codes(config: Config, facts: Facts) -> Iterator[Problem]:
    if not _has_chance_nodes(config):
        return
    conflicts = [
        (
            config.learner.max_shift > 0 or config.learner.intensity_noise > 0,
            "learner.max_shift or learner.intensity_noise is above 0, which would hide the chance "
            "outcome from the encoder",
            "both to 0",
        ),
        (
            config.selfplay.reuse_subtree,
            "selfplay.reuse_subtree is true, but the chance code of a real move is known only in "
            "training",
            "reuse_subtree to false",
        ),
        (
            isinstance(config.runtime, RayRuntimeConfig) and config.runtime.inference == "central",
            "runtime.inference is 'central', which does not support afterstates",
            "runtime.inference to local",
        ),
    ]
    for is_set, reason, fix in conflicts:
        if is_set:
            yield Problem(
                "network.transition",
                f"is {config.network.transition!r}, and {reason}",
                f"set {fix}, or network.transition=latent",
            )


def _afterstates(config: Config, facts: Facts) -> Iterator[Problem]:
    if not getattr(config.env, "afterstates", False):
        return
    learner = config.learner
    required: dict[str, tuple[object, object]] = {
        "env.num_stacked_frames": (config.env.num_stacked_frames, 1),
        "data.offline": (config.data.offline, False),
        "learner.consistency_loss_weight": (learner.consistency_loss_weight, 0),
        "learner.latent_loss_weight": (learner.latent_loss_weight, 0),
    }
    if (transition := config.network.built_transition) != "frames":
        # Latent dynamics would stay untrained.
        required["search.dynamics"] = config.search.dynamics, "rules"
        required["network.transition"] = transition, "latent"
    for name, (value, needed) in required.items():
        if value != needed:
            yield Problem(
                "env.afterstates",
                f"is true, which is not supported when {name} is {value}",
                f"set it to {needed}, or use env.afterstates=false with network=mlp",
            )


def _support(config: Config, facts: Facts) -> Iterator[Problem]:
    if facts.return_bounds is None:
        return
    value, _ = fit_supports(config.network, facts.return_bounds)
    furthest = max(map(abs, facts.return_bounds))
    if not math.isfinite(furthest) or furthest <= value.reach * (1 + 1e-6):
        return
    low, high = facts.return_bounds
    needed, unit = furthest, ""
    if value.transform:
        needed, unit = transform(furthest), ", in transformed units"
    yield Problem(
        "network.value_support_max",
        f"is {value.max:g} and covers returns of up to {value.reach:g}, but the environment's "
        f"returns lie between {low:g} and {high:g}",
        f"set it to at least {math.ceil(needed * 10) / 10:g}{unit}, or to null to fit it "
        "automatically",
    )


def _search(config: Config, facts: Facts) -> Iterator[Problem]:
    search = config.search
    if search.forced_playouts > 0 and search.kind == "gumbel":
        yield Problem(
            "search.forced_playouts",
            f"is {search.forced_playouts:g}, but search.kind is 'gumbel', where sequential "
            "halving determines the visits of root actions",
            "set forced_playouts to 0, or use search=puct",
        )
    if search.pipelined:
        if config.selfplay.num_games < 2:
            yield Problem(
                "search.pipelined",
                "is true, which needs two halves, but selfplay.num_games is "
                f"{config.selfplay.num_games}",
                "play at least 2 games, or set pipelined to false",
                others=("selfplay.num_games",),
            )
        if search.dynamics == "rules":
            yield Problem(
                "search.pipelined",
                "is true with search.dynamics='rules', whose moves are made by one thread at a "
                "time",
                "set pipelined to false",
            )
    yield from layouts.tracking_problems(config)
    if search.dynamics == "rules":
        if config.env.kind == "atari":
            yield Problem(
                "search.dynamics",
                "is 'rules', but env.kind is 'atari', whose emulators the search cannot copy",
                "set search.dynamics to learned",
            )
        if getattr(config.env, "vectorization", None) == "async":
            yield Problem(
                "search.dynamics",
                "is 'rules', but env.vectorization is 'async', which keeps the environments in "
                "other processes",
                "set env.vectorization to sync",
            )
        if config.reanalyze.fresh_fraction > 0 and not config.reanalyze.imagines:
            yield Problem(
                "reanalyze.fresh_fraction",
                f"is {config.reanalyze.fresh_fraction:g} with search.dynamics='rules', which is "
                "not supported: the replay buffer stores observations, not simulator states",
                "set fresh_fraction to 0, or dynamics to learned",
            )
    if config.reanalyze.root_noise and config.reanalyze.imagines:
        yield Problem(
            "reanalyze.root_noise",
            "is true, but reanalyze.positions is 'imagined', whose episodes explore in another way",
            "set it to false, and use reanalyze.imagined_epsilon",
        )
    yield from switching_problems(config)
    if search.value_min >= search.value_max:
        yield Problem(
            "search.value_min",
            f"is {search.value_min:g}",
            f"it must be below search.value_max, {search.value_max:g}",
        )
    elif search.normalization == "bounds" and facts.return_bounds is not None:
        low, high = facts.return_bounds
        if low < search.value_min or high > search.value_max:
            yield Problem(
                "search.normalization",
                f"is 'bounds' with search.value_min {search.value_min:g} and search.value_max "
                f"{search.value_max:g}, but the environment's returns lie between {low:g} and "
                f"{high:g}",
                "widen the bounds, or use search.normalization=tree",
            )


def _sampling(config: Config, facts: Facts) -> Iterator[Problem]:
    """Yields the settings that are not supported with sampled actions."""
    number, selfplay = config.search.num_sampled_actions, config.selfplay
    if facts.has_action_rows:
        reason, fix = "continuous or multi-discrete actions are sampled by the search", ""
        opens = selfplay.opening_fraction > 0 and selfplay.max_opening_moves > 0
        if opens or (selfplay.fork_fraction > 0 and selfplay.max_fork_moves > 0):
            yield Problem(
                "selfplay.opening_fraction",
                f"or fork_fraction is above 0, but {reason}",
                "set both to 0",
            )
        if config.targets.correction == "vtrace":
            yield Problem(
                "targets.correction",
                f"is 'vtrace', but {reason}, and reanalyze samples different ones",
                "set it to none",
            )
        runtime = config.runtime
        if isinstance(runtime, RayRuntimeConfig) and runtime.inference == "central":
            yield Problem(
                "runtime.inference",
                f"is 'central', which supports only discrete actions, but {reason}",
                "set it to local",
            )
    elif number is not None:
        reason = f"search.num_sampled_actions is {number}"
        fix = ", or num_sampled_actions to null"
    else:
        return
    if config.search.pipelined:
        yield Problem("search.pipelined", f"is true, but {reason}", f"set pipelined to false{fix}")
    if selfplay.reuse_subtree:
        yield Problem(
            "selfplay.reuse_subtree", f"is true, but {reason}", f"set reuse_subtree to false{fix}"
        )
    if _has_chance_nodes(config):
        yield Problem(
            "network.transition",
            f"is {config.network.transition!r}, but {reason}",
            f"set network.transition=latent{fix}",
        )
