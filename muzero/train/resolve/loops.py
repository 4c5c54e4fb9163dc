"""Decides whether an agent should avoid returning to a state."""

from dataclasses import replace

import numpy as np

from muzero.config.environments import AtariConfig
from muzero.config.schema import Config
from muzero.envs.registry import make_spec
from muzero.train.resolve.probe import Probe

REVISIT_COST = 0.1


def fit_revisit_cost(config: Config, probe: Probe) -> tuple[Config, str | None]:
    """Chooses an unset `search.revisit_cost`, and returns any reason that is worth logging.

    Random play can only suggest that loops are useless. So the choice comes with
    `search.idle_reward`, which limits the cost and lets self-play refute it.
    """
    if config.search.revisit_cost is not None:
        return config, None
    avoiding = replace(config.search, revisit_cost=REVISIT_COST)
    reason = f"loops gain nothing: search.revisit_cost={REVISIT_COST:g}"
    if isinstance(config.env, AtariConfig):
        # The screen shows the score, and a game such as Breakout waits forever for FIRE.
        return replace(config, search=avoiding), reason

    without_cost = replace(config, search=replace(config.search, revisit_cost=0.0))
    has_grid = config.network.has_grid
    if not (has_grid or probe.has_played(config.env)) or make_spec(config.env).num_players > 1:
        return without_cost, None
    played = probe.result(config.env)
    loops = played.loops
    # The search of a grid compares the states that its moves reach, so chance does not mislead it.
    if loops is None or not (has_grid or (len(loops.rates) and not played.stochastic)):
        return without_cost, None

    idle_reward = float(np.median(loops.rates if len(loops.rates) else played.rewards))
    if evidence := loops.why_waiting_pays(idle_reward):
        return without_cost, f"{evidence}: search.revisit_cost=0"
    if avoiding.idle_reward is None:
        avoiding.idle_reward = idle_reward * (getattr(config.env, "reward_scale", None) or 1.0)
    return replace(config, search=avoiding), reason
