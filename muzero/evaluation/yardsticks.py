"""The fixed opponents that show an agent's absolute strength, by the names of `make_opponent`."""

from contextlib import suppress
from typing import NamedTuple

from muzero.envs.game import Game, is_gym_game
from muzero.evaluation.connect_four import is_connect_four
from muzero.evaluation.exact import MAX_POSITIONS, solve
from muzero.host.engine_command import find_program

ROLLOUTS = ("rollout:10", "rollout:100", "rollout:1000", "rollout:10000")
ROLLOUT_GROWTH = 10
"""Each of `ROLLOUTS` takes about this many times as long as the one before."""


class Engine(NamedTuple):
    """A program that plays one game."""

    program: str
    package: str
    """Provides it on Debian and Ubuntu."""
    opponent: str
    """Has a place for the level."""
    levels: tuple[int, ...]
    """From the weakest to the strongest."""

    def require(self) -> None:
        """Raises ValueError if the program is not installed."""
        if find_program(self.program) is None:
            raise ValueError(
                f"{self.program} is not installed (on Debian and Ubuntu, the package "
                f"{self.package} provides it)"
            )


ENGINES = {
    "backgammon": Engine("gnubg", "gnubg", "gnubg:{}", (0, 2)),
    "chess": Engine(
        "stockfish",
        "stockfish",
        "uci:stockfish option.UCI_Elo={} go.movetime=50",
        (1350, 1600, 2000, 2400),
    ),
    "go": Engine(
        "gnugo", "gnugo", "gtp:gnugo --mode gtp --chinese-rules --never-resign --level {}", (1, 10)
    ),
    "othello": Engine("gtp-rhino", "grhino", "gtp:gtp-rhino --level={}", (1, 3, 5)),
}
"""By OpenSpiel's name of the game."""


def reference_opponents(game: Game, max_positions: int) -> list[str]:
    """Returns the game's solver, or the levels of its engine, or nothing if it has neither.

    Args:
        max_positions: A game with more positions is not enumerated.

    Raises:
        ValueError: Its engine is not installed.
    """
    if is_gym_game(game):
        return []
    if engine := ENGINES.get(game.get_type().short_name):
        engine.require()
        return [engine.opponent.format(level) for level in engine.levels]
    with suppress(ValueError):  # minimax does not suit the game
        if is_connect_four(game) or solve(game, min(max_positions, MAX_POSITIONS)):
            return ["perfect"]
    return []
