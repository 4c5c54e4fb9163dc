"""Checks that a run can search with the environment's own rules."""

from dataclasses import replace

from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.envs.copy_failures import CopyGuard
from muzero.envs.registry import make_rules
from muzero.envs.states import ChanceRules
from muzero.runtime.assembly.wins import has_chance


def rules_of(config: Config) -> ChanceRules:
    """Returns the simulator that a run searches."""
    env = config.env
    # A run that switches leaves `env.stochastic` as its learned model needs it.
    if isinstance(env, GymConfig) and config.search.switches_dynamics and has_chance(config):
        env = replace(env, stochastic=True)
    return make_rules(env, num_samples=config.search.num_chance_samples)


def check_copies_briefly(config: Config) -> None:
    """Raises ValueError if copies of the environment fail. A new run has had the full check."""
    if isinstance(config.env, GymConfig):
        from muzero.envs.gym.check_copies import check_copies  # needs gymnasium

        check_copies(config.env, quick=True)


def check_simulator(config: Config, spec: EnvSpec) -> int:
    """Returns the number of outcomes of the search's chance nodes; 0 if it needs none.

    A search over sampled actions has no chance nodes: each edge gets one sampled outcome.

    Raises:
        ValueError: The environment cannot be copied, or a setting does not support chance nodes.
    """
    # A run that switches leaves failures to self-play, which reports them for all its processes.
    with CopyGuard(tolerates=config.search.switches_dynamics).catching():
        check_copies_briefly(config)
    num_outcomes = rules_of(config).num_outcomes
    if num_outcomes > 0 and config.selfplay.reuse_subtree:
        raise ValueError(
            "selfplay.reuse_subtree=true is not supported with search.dynamics=rules in "
            f"{spec.name}, which has chance events; set selfplay.reuse_subtree=false"
        )
    if spec.actions.num_samples == 0:
        return num_outcomes
    if getattr(config.env, "afterstates", False):
        raise ValueError(
            "env.afterstates=true needs chance nodes, which a search over sampled actions does not "
            "have; set search.num_sampled_actions=null"
        )
    return 0
