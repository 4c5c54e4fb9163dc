"""Withdraws the guesses of the random-policy probe that self-play has contradicted."""

from typing import NamedTuple

from muzero.config.schema import Config
from muzero.envs.interface import NO_CHANCE, saved_interface, with_interface
from muzero.envs.task.outcomes import MIN_CONTRADICTIONS
from muzero.selfplay.tally import Totals


class Revision(NamedTuple):
    """The search settings that a run may change by itself, for the run's other processes."""

    revisit_cost: float | None
    graph_simulations: int
    max_depth: int | None
    dynamics: str
    switches_dynamics: bool

    @classmethod
    def of(cls, config: Config) -> "Revision":
        """Returns their current values."""
        search = config.search
        plans = config.evaluation.graph_simulations
        return cls(
            search.revisit_cost, plans, search.max_depth, search.dynamics, search.switches_dynamics
        )

    def apply(self, config: Config) -> None:
        """Writes these values into `config`."""
        config.search.revisit_cost = self.revisit_cost
        config.evaluation.graph_simulations = self.graph_simulations
        config.search.max_depth = self.max_depth
        config.search.dynamics = self.dynamics
        config.search.switches_dynamics = self.switches_dynamics


def revise(config: Config, totals: Totals) -> list[str]:
    """Changes `config` in place, and returns a warning for each guess that it has withdrawn."""
    warnings = []
    if totals.contradictions >= MIN_CONTRADICTIONS:
        roles = saved_interface(config.env).get(NO_CHANCE)
        if roles is not None:
            warnings.append(_allow_chance(config, roles))
    if totals.useful_loops and config.search.idle_reward is not None:
        warnings.append(_allow_loops(config))
    return warnings


def _allow_chance(config: Config, roles: list[str]) -> str:
    config.env.interface = with_interface(config.env, **{NO_CHANCE: None}).interface
    for role in roles:
        getattr(config, role).graph_simulations = 0

    remedy = "start again with env.stochastic=true"
    if roles:  # the models that plan also allow for chance
        consequence = "From now on, the agent uses the tree search instead of fixed plans"
    elif _has_explicit_depth(config):
        consequence = (
            "The model cannot predict that, but the search keeps the depth that you set. Resume "
            f"with search.max_depth=1, or for chance, {remedy}"
        )
    else:
        config.search.max_depth = 1
        config.search.max_learned_depth = None
        consequence = (
            "The model cannot predict that, so from now on the search looks only one move ahead "
            f"(search.max_depth=1). For a deeper search with chance, {remedy}"
        )
    return (
        f"{config.env.name}: in self-play, an action had different outcomes at the same "
        "observation, so the task has chance or hidden state that random play did not show. "
        f"{consequence}. If state is hidden, add it to the observation"
    )


def _has_explicit_depth(config: Config) -> bool:
    if config.search.max_learned_depth is not None:  # the run itself has written the depth
        return False
    # A new run may choose the length of the unroll. The search for play cannot limit its depth.
    is_default = config.search.max_depth in (None, config.learner.num_unroll_steps)
    is_named = "search.max_depth" in config.explicit
    return is_named or not is_default or bool(config.evaluation.play_leaves)


def _allow_loops(config: Config) -> str:
    had_plans = config.selfplay.graph_simulations or config.evaluation.graph_simulations
    config.search.revisit_cost = 0.0
    config.search.idle_reward = None
    # A plan never waits.
    for role in (config.selfplay, config.evaluation):
        role.graph_simulations = 0
    return (
        f"{config.env.name}: self-play shows that returning to an observation can pay, through "
        "rewards, chance or hidden state. From now on search.revisit_cost=0"
        + (", and the agent uses the tree search instead of fixed plans" if had_plans else "")
    )
