"""Connects the agent's search to the GTP engine."""

from collections.abc import Sequence

from muzero.evaluation.gtp.boards import Game, State
from muzero.play.analyst import Analyst
from muzero.play.gtp.engine import Engine


def agent_engine(analyst: Analyst, game: Game, step: int, num_simulations: int) -> Engine:
    """Returns an engine that plays with the checkpoint of `step`.

    Raises:
        ValueError: GTP does not support the game.
        RequestError: The checkpoint or the number of simulations is invalid.
    """

    def choose(state: State, allowed: Sequence[int], seconds: float) -> int:
        analysis = analyst.analyse(state, step, num_simulations, allowed=allowed, seconds=seconds)
        return analysis.best_action

    engine = Engine(game, choose)
    # The first search loads the kernels, which must not happen on the game's clock.
    state = game.new_initial_state()
    choose(state, state.legal_actions(), 0.0)
    return engine
