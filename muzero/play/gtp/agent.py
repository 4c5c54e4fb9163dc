"""Connects the agent's search to the GTP engine."""

import math
from collections.abc import Sequence

from muzero.evaluation.gtp.boards import Game, State
from muzero.play.analyst import Analyst
from muzero.play.gtp.engine import Engine


def agent_engine(
    analyst: Analyst,
    game: Game,
    step: int,
    num_simulations: int,
    *,
    seconds: float = math.inf,
    uses_clock: bool = False,
) -> Engine:
    """Returns an engine that plays with the checkpoint of `step`.

    Args:
        seconds: The time of a move, unless the clock leaves less.
        uses_clock: Whether a time replaces `num_simulations`; see `Analyst.simulations_for`.

    Raises:
        ValueError: GTP does not support the game.
        RequestError: The checkpoint or the number of simulations is invalid.
    """

    def choose(state: State, allowed: Sequence[int], on_clock: float) -> int:
        limit = min(on_clock, seconds)
        is_timed = uses_clock and limit < math.inf
        count = analyst.simulations_for(num_simulations, limit if is_timed else None)
        return analyst.analyse(
            state, step, count, allowed=allowed, seconds=limit, is_timed=is_timed
        ).best_action

    engine = Engine(game, choose)
    analyst.warm_up(game.new_initial_state(), step, num_simulations)
    return engine
