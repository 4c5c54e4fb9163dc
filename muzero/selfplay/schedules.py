"""How the simulations and the temperature of self-play change during a run and an episode."""

from bisect import bisect_right

import numpy as np
import numpy.typing as npt

from muzero.config.schema import SelfPlayConfig


def simulations_at(config: SelfPlayConfig, learner_step: int, num_simulations: int) -> int:
    """Returns the simulations of a full self-play search at a learner step.

    Args:
        num_simulations: The number after the last stage of `selfplay.progressive_simulations`.
    """
    stages = (*config.progressive_simulations, num_simulations)
    return stages[bisect_right(config.progressive_steps, learner_step)]


def temperatures_at(
    config: SelfPlayConfig, learner_step: int, moves: npt.NDArray[np.int64], search_kind: str
) -> npt.NDArray[np.float64]:
    """Returns the visit-count temperatures `[n]` of episodes that have had `moves` `[n]` moves."""
    if search_kind == "gumbel":
        # Its choice is already a sample of the improved policy (Danihelka et al., section 3).
        return np.zeros(len(moves))
    stage = bisect_right(config.temperature_steps, learner_step)
    temperature = np.full(len(moves), config.temperatures[stage])
    if config.temperature_drop_move is not None:
        temperature[moves >= config.temperature_drop_move] = 0.0
    return temperature
