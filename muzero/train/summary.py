"""The few lines with which a run, or a dry run, describes itself."""

from muzero.config.algorithms import algorithm_of
from muzero.config.checks.single import value_of
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config, EvaluationConfig, SelfPlayConfig
from muzero.envs.base import EnvSpec
from muzero.envs.interface import FALLBACKS, race_summary, saved_interface
from muzero.network.base import MuZeroNetwork
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.lookahead import deepens
from muzero.runtime.fleet.gpus import evaluator_gpus, plan_gpus
from muzero.runtime.hardware import hardware_of, num_workers
from muzero.runtime.memory import memory_need

_LABEL_WIDTH = 11
_PREDICTED = {
    "latent": "the next latent state",
    "codes": "an afterstate, the chance outcome and the next latent state",
    "frames": "the next observation",
    "changes": "what a move changes in the observed state",
}
"""By `network.transition`."""


def summary(builder: Builder, network: MuZeroNetwork) -> dict[str, str]:
    """Returns the task, what is trained and searched, the budget and the hardware."""
    config = builder.config
    spec = builder.spec
    actions = spec.actions.described(spec.num_actions)
    lines = {"task": f"{spec.name}: {actions}, observation {list(spec.observation_shape)}"}
    if spec.state_layout is not None:
        lines["layout"] = spec.state_layout.summary
    if race := race_summary(config.env):
        lines["race"] = race
    lines["algorithm"] = _algorithm(config)
    lines["search"] = f"{_search(config, spec)}; reanalyze is {_reanalyze(config)}"
    if fallbacks := saved_interface(config.env).get(FALLBACKS):
        lines["fallback"] = f"\n{'fallback:':<{_LABEL_WIDTH}}".join(fallbacks)
    size = f"{type(network).__name__} with {network.num_parameters():,} parameters"
    return lines | {
        "network": f"{size}; {_model(config)}",
        "budget": _budget(config),
        "hardware": f"learner on {builder.device}, {_actors(config)}",
    }


def plan(builder: Builder) -> dict[str, str]:
    """Returns the roles and the memory of a run on the hardware that it is planned for.

    Raises:
        ValueError: A fleet needs more GPUs.
    """
    config = builder.config
    runtime = config.runtime
    cores, gpus = hardware_of(config)
    lines = {"hardware": f"learner on {'cuda' if gpus else 'cpu'}, {_actors(config)}"}
    if isinstance(runtime, RayRuntimeConfig):
        shares = plan_gpus(config, gpus)
        servers = runtime.num_inference_servers * (runtime.inference == "central")
        roles = [
            f"{name} x{count}" + (f" ({share:g} GPU each)" if share else "")
            for name, count, share in (
                ("learner", config.learner.replicas, shares.learner),
                ("search worker", num_workers(config), shares.worker),
                ("inference server", servers, shares.server),
                ("replay shard", runtime.num_replay_shards, 0.0),
                ("evaluator", min(config.evaluation.games, 1), evaluator_gpus(config, shares)),
            )
            if count
        ]
        lines["roles"] = f"on {cores} cores and {gpus} GPUs: {', '.join(roles)}"
    return lines | {"memory": str(memory_need(builder))}


def aligned(lines: dict[str, str]) -> str:
    """Formats labelled lines."""
    return "\n".join(f"{label + ':':<{_LABEL_WIDTH}}{text}" for label, text in lines.items())


def _algorithm(config: Config) -> str:
    parts = [algorithm_of(config).name]
    if config.search.switches_dynamics:
        parts.append("with the rules while its learned model is not accurate")
    elif config.search.dynamics == "rules":
        parts.append("with the rules")
    return ", ".join(parts)


def _model(config: Config) -> str:
    """Describes what the learned model predicts."""
    network = config.network
    if not algorithm_of(config).supports("search"):
        return "it has no model"
    if network.has_action_values:
        return "its model predicts one step, only to correct the action values"
    if config.search.dynamics == "rules" and not config.search.switches_dynamics:
        return "it gives only policies and values, and the rules give the next states"

    state = _PREDICTED["latent" if network.num_latent_steps else network.built_transition]
    reward = (
        "the sum of the rewards" if value_of(config, "network.value_prefix_size") else "the reward"
    )
    steps = network.num_latent_steps or config.learner.num_unroll_steps
    unroll = f"unrolled for {steps} step{'s' * (steps > 1)}"
    return f"its model predicts {state} and {reward}, {unroll}"


def _reanalyze(config: Config) -> str:
    """Describes which positions get new targets, and from which search."""
    reanalyze = config.reanalyze
    if reanalyze.fresh_fraction == 0.0:
        return "off"
    count = reanalyze.num_simulations or config.search.num_simulations
    search = f"{count} simulations"
    if reanalyze.searches_samples:
        return f"on, {search} for {reanalyze.fresh_fraction:.0%} of each batch"
    if not reanalyze.imagines:
        return f"on, {search} for the positions with the oldest targets"
    if config.network.num_latent_steps:
        return f"on, {search} for the positions of stored episodes"
    if reanalyze.min_trust == 1.0:
        has_latent_form = hasattr(config.network, "latent_steps")
        remedy = "network.latent_steps=3" if has_latent_form else "a lower reanalyze.min_trust"
        return f"on, but it refreshes returns without search ({remedy} adds it)"
    if reanalyze.graph_simulations:
        search = f"graphs of up to {reanalyze.graph_simulations:,} moves, or {search}"
    return f"on, {search} for positions that it imagines"


def _search(config: Config, spec: EnvSpec) -> str:
    """Describes the search that each role really gets."""
    if not algorithm_of(config).supports("search"):
        return "none; the agent has no model or search, and samples moves from its policy"

    search = config.search
    selfplay = config.selfplay
    roles = {"evaluation": _effort(config, config.evaluation, search.max_depth)}
    if not config.data.offline:
        depth = selfplay.max_depth or search.max_depth
        values_all = depth == 1 and deepens(config, spec)
        effort = "every legal move" if values_all else _effort(config, selfplay, depth)
        roles = {"self-play": effort} | roles
    efforts = ", ".join(f"{effort} in {role}" for role, effort in roles.items())
    if count := config.evaluation.training_simulations:
        efforts += f" ({count} during training)"
    if config.network.has_action_values:
        return (
            "the agent has no model or search as in MuZero; a one-step model only corrects its "
            f"action values ({efforts})"
        )
    return f"{search.kind}, {efforts}"


def _effort(config: Config, role: SelfPlayConfig | EvaluationConfig, depth: int | None) -> str:
    if role.graph_simulations:
        return f"a graph of up to {role.graph_simulations:,} moves"
    count = config.search.num_simulations if role.num_simulations is None else role.num_simulations
    return f"{count} simulations" + (f" of depth {depth}" if depth else "")


def _budget(config: Config) -> str:
    minutes = config.runtime.minutes
    steps = config.replay.max_env_steps
    learning = f"{minutes:g} minutes" if minutes else f"{config.learner.num_steps:,} learner steps"
    return learning if steps is None else f"{learning}, {steps:,} environment steps"


def _actors(config: Config) -> str:
    if config.data.offline:
        return "no self-play"
    games = f"{config.selfplay.num_games} games"
    if config.runtime.kind == "ray":
        return f"{games} in each Ray worker"
    return f"{games} in {'a second' if config.runtime.overlap else 'its'} process"
