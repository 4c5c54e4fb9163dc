"""Exact Connect Four scores from bitbully (AGPL-3.0, installed by the `solver` extra).

This is the only module that imports the solver.

Scores are from the perspective of the player to move and follow Pons' convention: 22 minus the
number of stones that the winner plays under optimal play, negative if the opponent wins, and 0 for
a draw. A faster win therefore scores higher.
"""

from collections.abc import Sequence

import pyspiel

from muzero.host.extras import install_extra

COLUMNS, ROWS = 7, 6
_STANDARD = {"rows": ROWS, "columns": COLUMNS, "x_in_row": 4}


def is_connect_four(game: pyspiel.Game) -> bool:
    """Return whether `game` is standard Connect Four (6 rows, 7 columns), as the solver needs."""
    parameters = game.get_parameters()
    return game.get_type().short_name == "connect_four" and all(
        parameters[name] == value for name, value in _STANDARD.items()
    )


class ConnectFourSolver:
    """Scores every move of a position. Its optimal moves also win fastest and lose slowest.

    Implements `ExactValues`. An early position takes about 20 ms on one core, and one past the
    midgame less than 1 ms. Not thread-safe.

    Example:
        >>> ConnectFourSolver().scores([])
        {0: -2, 1: -1, 2: 0, 3: 1, 4: 0, 5: -1, 6: -2}
    """

    def __init__(self, setting: str = "evaluation.opponents: perfect") -> None:
        """Load the solver and its opening book.

        Args:
            setting: The setting that requires the solver, for the error message.

        Raises:
            ValueError: If the `solver` extra is not installed.
        """
        try:
            import bitbully
        except ImportError as error:
            raise ValueError(
                f"{setting}: exact Connect Four scores need the package bitbully (licence "
                f"AGPL-3.0), which is not installed. Run {install_extra('solver')}, or "
                "use the opponent rollout:<simulations>, such as rollout:1000"
            ) from error
        self._board, self._solver = bitbully.Board, bitbully.BitBully()

    def scores(self, columns: Sequence[int]) -> dict[int, int]:
        """Return the score of each open column after the moves `columns` (0 to 6).

        Raises:
            ValueError: If a move is illegal or the game is over.
        """
        board = self._board()
        for number, column in enumerate(columns):
            if board.is_game_over():
                raise ValueError(f"the game is over after {number} stones of {len(columns)}")
            if not 0 <= column < COLUMNS or not board.is_legal_move(column):
                raise ValueError(
                    f"stone {number + 1} cannot be put into column {column}; columns are numbered "
                    f"0 to {COLUMNS - 1} and hold {ROWS} stones"
                )
            board.play(column)
        if board.is_game_over():
            raise ValueError(
                f"the game is over after {len(columns)} stones, so there is no move to score"
            )
        scores: dict[int, int] = self._solver.score_all_moves(board)
        return dict(sorted(scores.items()))

    def action_scores(self, state: pyspiel.State) -> dict[int, int]:
        """Return the score of each legal action in a non-terminal state."""
        return self.scores(state.history())

    def value(self, state: pyspiel.State) -> float:
        """Return 1, 0 or -1 if the player to move wins, draws or loses; 0 in a terminal state."""
        if state.is_terminal():
            return 0.0
        best = max(self.action_scores(state).values())
        return float((best > 0) - (best < 0))

    def optimal_actions(self, state: pyspiel.State) -> list[int]:
        """Return the actions with the highest score."""
        scores = self.action_scores(state)
        best = max(scores.values())
        return [action for action, score in scores.items() if score == best]
