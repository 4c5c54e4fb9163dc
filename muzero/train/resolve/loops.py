"""Decides whether an agent should avoid returning to a state."""

from dataclasses import replace

from muzero.config.environments import AtariConfig
from muzero.config.schema import Config
from muzero.envs.registry import make_spec
from muzero.train.resolve.probe import Probe

REVISIT_COST = 0.1


def fit_revisit_cost(config: Config, probe: Probe) -> tuple[Config, str | None]:
    """Chooses an unset `search.revisit_cost`, and returns any reason that is worth logging.

    A return to a state is a fault unless it earns rewards, or unless chance may end the loop. The
    search of a grid compares the states that its moves reach, so chance does not mislead it.
    """
    if config.search.revisit_cost is not None:
        return config, None
    cost, reason = 0.0, None
    has_grid = config.network.has_grid
    if isinstance(config.env, AtariConfig):
        # The screen shows the score, and a game such as Breakout waits forever for FIRE.
        cost, reason = REVISIT_COST, f"loops earn nothing: search.revisit_cost={REVISIT_COST:g}"
    elif (has_grid or probe.has_played(config.env)) and make_spec(config.env).num_players == 1:
        played = probe.result(config.env)
        if played.best_loop is not None and played.best_loop > 0.0:
            reason = "loops can earn rewards: search.revisit_cost=0" if has_grid else None
        elif has_grid or (played.best_loop is not None and not played.stochastic):
            cost, reason = REVISIT_COST, f"loops earn nothing: search.revisit_cost={REVISIT_COST:g}"
    return replace(config, search=replace(config.search, revisit_cost=cost)), reason
