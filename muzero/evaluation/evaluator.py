"""Evaluation of two-player games: named opponents, matches and comparison with exact values."""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from muzero.config.schema import EvaluationConfig
from muzero.envs.game import Game, is_gym_game
from muzero.envs.open_spiel.games.chess_moves import is_chess
from muzero.evaluation.agent import Agent
from muzero.evaluation.arena import (
    MatchResult,
    can_replay,
    draw_setups,
    is_lost,
    opening_state,
    play_games,
    short_name,
    slug,
    write_records,
)
from muzero.evaluation.base import ExternalPlayer, Player
from muzero.evaluation.connect_four import ConnectFourSolver, is_connect_four
from muzero.evaluation.exact import exhaustive as play_exhaustively
from muzero.evaluation.exact import require_solution
from muzero.evaluation.gnubg import GnubgPlayer
from muzero.evaluation.gtp.player import GtpPlayer
from muzero.evaluation.patience import UNLIMITED, Patience
from muzero.evaluation.pgn import write_pgn
from muzero.evaluation.players import (
    AgentPlayer,
    AlphaBetaPlayer,
    FunctionPlayer,
    PerfectPlayer,
    RandomPlayer,
    RolloutPlayer,
)
from muzero.evaluation.progress import note_stage
from muzero.evaluation.uci import UciPlayer
from muzero.host.engine_command import GTP, PYTHON, UCI, is_gnubg
from muzero.storage.runs import run_folder

_SETTING = "evaluation.opponents"
_LARGEST = 2**31 - 1  # OpenSpiel takes 32-bit integers
_NUMBERED = {"rollout": "rollout:<simulations>", "alphabeta": "alphabeta:<depth>"}
_ENGINE_TIMEOUT = EvaluationConfig().engine_timeout_seconds


def make_opponent(
    name: str,
    game: Game,
    load_run: Callable[[Path], Player] | None = None,
    *,
    engine_timeout: float = _ENGINE_TIMEOUT,
) -> Player:
    """Create the opponent called `name`.

    Args:
        name: `random`, `rollout:<simulations>`, `alphabeta:<depth>`, `perfect`, `gtp:<command>`,
            `uci:<command>`, `gnubg[:<plies>]`, `python:<module>:<function>` or a run, as in
            `EvaluationConfig.opponents`.
        game: The game to play.
        load_run: Creates a player from a run directory.
        engine_timeout: Seconds to wait for each response of an external engine.

    Raises:
        ValueError: If the name is unknown, an engine cannot play the game, or `perfect` is
            unavailable because the game is too large or the Connect Four solver is not installed.
    """
    kind, _, argument = name.partition(":")
    if name == "random":
        return RandomPlayer()
    if name.startswith(PYTHON):
        return FunctionPlayer(name)
    if is_gym_game(game):
        if name == "perfect" or name.startswith((UCI, GTP)) or is_gnubg(name):
            raise ValueError(
                f"{_SETTING}: {name!r} plays only OpenSpiel's games. For {game}, use random, "
                "rollout:<simulations>, alphabeta:<depth>, python:<module>:<function> or a run"
            )
        if kind == "rollout":
            game.require_copies(name)
    if name.startswith(UCI):
        return UciPlayer(name, game, engine_timeout)
    if name.startswith(GTP):
        return GtpPlayer(name, game, engine_timeout)
    if is_gnubg(name):
        return GnubgPlayer(name, game, engine_timeout)
    if name == "perfect":
        if is_connect_four(game):
            return PerfectPlayer(ConnectFourSolver(f"{_SETTING}: perfect"))
        return PerfectPlayer(require_solution(game, f"{_SETTING}: perfect"))
    if kind in _NUMBERED:
        if not (argument.isascii() and argument.isdigit() and 0 < int(argument) <= _LARGEST):
            raise ValueError(
                f"{_SETTING}: {name!r} must be {_NUMBERED[kind]} with at least 1 "
                f"and at most {_LARGEST}, such as {kind}:"
                f"{100 if kind == 'rollout' else 4}"
            )
        number = int(argument)
        return RolloutPlayer(number) if kind == "rollout" else AlphaBetaPlayer(game, number)
    if load_run is not None and name and (folder := run_folder(name)).is_dir():
        return load_run(folder)
    raise ValueError(
        f"{_SETTING}: {name!r} is none of random, rollout:<simulations>, alphabeta:<depth>, "
        "perfect, gnubg, gtp:<command>, uci:<command>, python:<module>:<function>, or an existing "
        "run directory"
    )


def evaluate_opponents(
    player: Player,
    rivals: Mapping[str, Player],
    game: Game,
    *,
    games: int,
    max_opening_moves: int,
    seed: int,
    exhaustive: bool = False,
    max_moves: int | None = None,
    folder: Path | None = None,
    patience: Patience = UNLIMITED,
) -> list[dict[str, Any]]:
    """Play a match against each opponent and return one report per match, as JSON types.

    Against a perfect player, openings that are already lost are avoided where possible;
    `lost_openings` counts those that could not be avoided.

    Args:
        player: The player to evaluate.
        rivals: Opponents by name, for example from `make_opponent`.
        game: The game to play.
        games: Number of games per opponent, half of them in each seat.
        max_opening_moves: Maximum number of random opening moves for each pair of games.
        seed: Seed for the openings, chance events and the players' random choices.
        exhaustive: Whether to add the results of `evaluate_exhaustively` to each report.
        max_moves: Games that reach this many actions are truncated.
        folder: Directory in which to save each match as `games_<opponent>.jsonl`, and in chess
            also as PGN.
        patience: Truncates games that show no sign of ending.
    """
    exhaustive_report = evaluate_exhaustively(player, game) if exhaustive else {}
    reports = []
    for (name, opponent), file in zip(rivals.items(), _game_files(list(rivals)), strict=True):
        note_stage(f"against {short_name(name)}")
        solution = opponent.solution if isinstance(opponent, PerfectPlayer) else None
        setups = draw_setups(
            game,
            games=games,
            max_opening_moves=max_opening_moves,
            seed=seed,
            only_sound_openings=solution,
        )
        result = MatchResult(
            play_games(player, opponent, game, setups, max_moves=max_moves, patience=patience)
        )
        if folder is not None and can_replay(game):
            write_records(folder / file, result.records)
            if is_chess(game):
                write_pgn(folder / file, result.records, game, names=("muzero", name))
        report = {"opponent": name, **result.summary(), **patience.take()}
        if is_gym_game(game):
            report["at_step_limit"] = sum(
                record.cut and len(record.actions) > game.max_moves for record in result.distinct()
            )
        if solution is not None:
            report["lost_openings"] = sum(
                is_lost(solution, opening_state(game, record.setup), record.setup.first_seat)
                for record in result.distinct()
            )
        if game.get_type().short_name == "go":
            report["repetition_games"] = sum(record.repeated for record in result.distinct())
        if isinstance(opponent, AgentPlayer) and isinstance(opponent.agent, Agent):
            search = opponent.agent.settings
            report["opponent_simulations"] = 0 if search is None else search.num_simulations
        if isinstance(opponent, ExternalPlayer):
            report["resigned_games"] = sum(record.resigned for record in result.distinct())
            report["adjudicated_games"] = sum(record.adjudicated for record in result.distinct())
        reports.append(report | exhaustive_report)
    return reports


def evaluate_exhaustively(player: Player, game: Game) -> dict[str, Any]:
    """Check the player's move in every position and against every sequence of replies.

    Returns the results as JSON types.

    Raises:
        ValueError: If the game is too large to solve.
    """
    note_stage("grading every position")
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
    """Return a file name for each opponent, numbering runs whose directories share a name."""
    slugs = [slug(short_name(name)) for name in opponents]
    return [
        f"games_{slug}.jsonl" if slugs.count(slug) == 1 else f"games_{slug}_{number}.jsonl"
        for number, slug in enumerate(slugs)
    ]
