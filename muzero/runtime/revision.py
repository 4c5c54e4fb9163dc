"""Withdraws the guesses of the random-policy probe that self-play has contradicted."""

from typing import NamedTuple

from muzero.config.schema import Config
from muzero.envs.interface import NO_CHANCE, saved_interface, with_interface
from muzero.envs.task.outcomes import MIN_CONTRADICTIONS
from muzero.selfplay.tally import Totals


class Revision(NamedTuple):
    """The settings of evaluation that `revise` may have changed."""

    revisit_cost: float | None
    graph_simulations: int

    @classmethod
    def of(cls, config: Config) -> "Revision":
        """Returns their current values."""
        return cls(config.search.revisit_cost, config.evaluation.graph_simulations)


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
    consequence = "The model cannot predict that: for chance, start again with env.stochastic=true"
    if roles:
        consequence = "From now on, the agent uses the tree search instead of fixed plans"
    return (
        f"{config.env.name}: in self-play, an action had different outcomes at the same "
        "observation, so the task has chance or hidden state that random play did not show. "
        f"{consequence}. If state is hidden, add it to the observation"
    )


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
