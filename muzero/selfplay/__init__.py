"""Self-play: generates the games that the learner trains on."""

from muzero.selfplay.selfplay import BEGUN_ANEW, SelfPlay
from muzero.selfplay.tally import Totals

__all__ = ["BEGUN_ANEW", "SelfPlay", "Totals"]
