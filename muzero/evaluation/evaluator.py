"""Evaluation of an agent at an OpenSpiel game: opponents by name, matches, and play held against exact values."""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import pyspiel

from muzero.config.runs import run_folder
from muzero.evaluation.arena import (
    MatchResult,
    draw_setups,
    is_lost,
    opening_state,
    play_games,
    slug,
    write_records,
)
from muzero.evaluation.base import Player
from muzero.evaluation.connect_four import ConnectFourSolver, is_connect_four
from muzero.evaluation.exact import exhaustive as play_exhaustively
from muzero.evaluation.exact import require_solution
from muzero.evaluation.players import (
    AlphaBetaPlayer,
    PerfectPlayer,
    RandomPlayer,
    RolloutPlayer,
)

_SETTING = "evaluation.opponents"
_LARGEST = 2**31 - 1  # of OpenSpiel's numbers
_NUMBERED = {"rollout": "rollout:<simulations>", "alphabeta": "alphabeta:<depth>"}


def make_opponent(
    name: str, game: pyspiel.Game, load_run: Callable[[Path], Player] | None = None
) -> Player:
    """The opponent that `name` stands for: `random`, `rollout:<simulations>`, `alphabeta:<depth>`, `perfect`, or a run.

    Args:
        name: As in `EvaluationConfig.opponents`.
        game: The game to be played.
        load_run: Makes a player of a run, by its folder.

    Raises:
        ValueError: There is no such opponent, or the game is too large for `perfect` (connect four: its solver is missing).
    """
    kind, _, argument = name.partition(":")
    if name == "random":
        return RandomPlayer()
    if name == "perfect":
        if is_connect_four(game):
            return PerfectPlayer(ConnectFourSolver(f"{_SETTING}: perfect"))
        return PerfectPlayer(require_solution(game, f"{_SETTING}: perfect"))
    if kind in _NUMBERED:
        if not (argument.isascii() and argument.isdigit() and 0 < int(argument) <= _LARGEST):
            raise ValueError(
                f"{_SETTING}: {name!r} must be {_NUMBERED[kind]} with at least 1 and at most {_LARGEST}, such as {kind}:"
                f"{100 if kind == 'rollout' else 4}"
            )
        number = int(argument)
        return RolloutPlayer(number) if kind == "rollout" else AlphaBetaPlayer(game, number)
    if load_run is not None and name and (folder := run_folder(name)).is_dir():
        return load_run(folder)
    raise ValueError(
        f"{_SETTING}: {name!r} is none of random, rollout:<simulations>, alphabeta:<depth>, perfect, and no folder of a run is found there"
    )


def evaluate_opponents(
    player: Player,
    rivals: Mapping[str, Player],
    game: pyspiel.Game,
    *,
    games: int,
    max_opening_moves: int,
    seed: int,
    exhaustive: bool = False,
    max_moves: int | None = None,
    folder: Path | None = None,
) -> list[dict[str, Any]]:
    """Play a match against each rival and report it as JSON types.

    Against perfect play the openings are not lost already, as far as there are such; `lost_openings` counts the others.

    Args:
        player: Who is evaluated.
        rivals: By name, such as `make_opponent` makes them.
        games: Number of games against each, half of them in each seat.
        max_opening_moves: Each pair of games begins with up to so many random moves.
        seed: Decides openings, chance events and the players' draws.
        exhaustive: Each report also holds `evaluate_exhaustively`.
        max_moves: Games of so many actions are cut and count as drawn.
        folder: Gets the games against each rival as `games_<rival>.jsonl`, one JSON object a line.
    """
    everywhere = evaluate_exhaustively(player, game) if exhaustive else {}
    reports = []
    for (name, rival), file in zip(rivals.items(), _game_files(list(rivals)), strict=True):
        solution = rival.solution if isinstance(rival, PerfectPlayer) else None
        setups = draw_setups(
            game,
            games=games,
            max_opening_moves=max_opening_moves,
            seed=seed,
            only_sound_openings=solution,
        )
        result = MatchResult(play_games(player, rival, game, setups, max_moves=max_moves))
        if folder is not None:
            write_records(folder / file, result.records)
        report = {"opponent": name, **result.summary()}
        if solution is not None:
            report["lost_openings"] = sum(
                is_lost(solution, opening_state(game, record.setup), record.setup.first_seat)
                for record in result.distinct()
            )
        reports.append(report | everywhere)
    return reports


def evaluate_exhaustively(player: Player, game: pyspiel.Game) -> dict[str, Any]:
    """The player's moves at every position, and its losses to every sequence of replies, as JSON types.

    Raises:
        ValueError: The game is too large.
    """
    report = play_exhaustively(player, require_solution(game, "evaluation.exhaustive"))
    return {
        "optimal_move_rate": report.optimal_move_rate,
        "positions": report.positions,
        "losing_lines": report.losing_lines,
        "losing_lines_as_first": report.losing_lines_by_seat[0],
        "losing_lines_as_second": report.losing_lines_by_seat[1],
        "lines": sum(report.lines_by_seat),
    }


def _game_files(opponents: list[str]) -> list[str]:
    """A file for each opponent; runs whose folders have the same name are told apart by a number."""
    slugs = [slug(Path(name).name) for name in opponents]
    return [
        f"games_{slug}.jsonl" if slugs.count(slug) == 1 else f"games_{slug}_{number}.jsonl"
        for number, slug in enumerate(slugs)
    ]
