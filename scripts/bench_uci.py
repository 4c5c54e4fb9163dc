"""Chess through UCI, with python-chess (extra `chess`) as the controller and Stockfish.

python scripts/bench_uci.py record games.pgn.zst --games 2000
python scripts/bench_uci.py match RUN --elo 1350 --clock 10 0.1
"""

import argparse
import json
import random
import sys
import time
from collections import Counter
from compression import zstd
from pathlib import Path
from subprocess import PIPE, Popen

import chess
from chess.engine import Limit, SimpleEngine

from muzero.host.engine_command import find_command

RECORDED_OPENING = 12
MATCH_OPENING = 2
"""Most random moves at the start of a game."""
MISTAKE_RATE = 0.04
"""Without random moves, records would not show what a lost piece is worth, or how to take it."""
STARTUP_SECONDS = 120.0


def random_opening(rng: random.Random, num_moves: int) -> chess.Board:
    board = chess.Board()
    while board.ply() < num_moves and not board.is_game_over():
        board.push(rng.choice(list(board.legal_moves)))
    return board


def result_of(board: chess.Board) -> str | None:
    """Returns the result of a finished game. Draws are claimed as soon as they occur."""
    if board.is_game_over():
        return board.result()
    return "1/2-1/2" if board.is_fifty_moves() or board.is_repetition() else None


def record(command: list[str], path: Path, games: int, depth: int, rng: random.Random) -> None:
    """Writes games of Stockfish against itself, compressed with Zstandard."""
    with (
        Popen(command, stdin=PIPE, stdout=PIPE, text=True, bufsize=1) as stockfish,
        zstd.open(path, "wt") as file,
    ):
        for _ in range(games):
            board = random_opening(rng, rng.randint(1, RECORDED_OPENING))
            line = " ".join(move.uci() for move in board.move_stack)
            while (result := result_of(board)) is None:
                if rng.random() < MISTAKE_RATE:
                    move = rng.choice(list(board.legal_moves)).uci()
                else:
                    move = _shallow_move(stockfish, line, depth)
                board.push_uci(move)
                line += f" {move}"
            moves = chess.Board().variation_san(board.move_stack)
            file.write(f'[Result "{result}"]\n\n{moves} {result}\n\n')


def _shallow_move(engine: "Popen[str]", line: str, depth: int) -> str:
    """Asks without python-chess, whose event loop takes longer than such a search."""
    assert engine.stdin and engine.stdout
    engine.stdin.write(f"position startpos moves {line}\ngo depth {depth}\n")
    for answer in engine.stdout:
        if answer.startswith("bestmove"):
            return answer.split()[1]
    raise RuntimeError(f"the engine exited after the moves {line}")


def _move(engine: SimpleEngine, board: chess.Board, limit: Limit) -> chess.Move:
    move = engine.play(board, limit).move
    if not move:
        raise RuntimeError(f"{engine.id['name']} has no move in {board.fen()}")
    return move


def play(
    agent: SimpleEngine,
    opponent: SimpleEngine,
    board: chess.Board,
    colour: chess.Color,
    clock: tuple[float, float],
) -> str:
    """Plays one game on the clock, and returns how it ended for the agent, which has `colour`."""
    seconds, increment = clock
    left = dict.fromkeys(chess.COLORS, seconds)
    while result_of(board) is None:
        mover = board.turn
        limit = Limit(
            white_clock=left[chess.WHITE],
            black_clock=left[chess.BLACK],
            white_inc=increment,
            black_inc=increment,
        )
        start = time.monotonic()
        board.push(_move(agent if mover == colour else opponent, board, limit))
        left[mover] -= time.monotonic() - start
        if left[mover] < 0.0:
            return "forfeits" if mover == colour else "opponent_forfeits"
        left[mover] += increment
    if not board.is_checkmate():
        return "draws"
    return "losses" if board.turn == colour else "wins"


def match(stockfish: SimpleEngine, arguments: argparse.Namespace, rng: random.Random) -> None:
    """Plays each opening with both colours, and prints the running totals."""
    stockfish.configure({"UCI_LimitStrength": True, "UCI_Elo": arguments.elo})
    command = [sys.executable, "-m", "muzero.play", f"run={arguments.path}", "uci=true"]
    command += arguments.set
    totals = Counter(wins=0, draws=0, losses=0, forfeits=0, opponent_forfeits=0)
    distinct = set()
    with SimpleEngine.popen_uci(command, timeout=STARTUP_SECONDS) as agent:
        for _ in range((arguments.games + 1) // 2):
            opening = random_opening(rng, MATCH_OPENING)
            for colour in chess.COLORS:
                board = opening.copy()
                totals[play(agent, stockfish, board, colour, arguments.clock)] += 1
                distinct.add((colour, *board.move_stack))
            print(json.dumps({**totals, "distinct": len(distinct)}), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("mode", choices=("record", "match"))
    parser.add_argument("path", help="a new .pgn.zst file, or the run that plays")
    parser.add_argument("--games", type=int, default=100)
    parser.add_argument("--depth", type=int, default=3, help="of the recorded searches")
    parser.add_argument("--elo", type=int, default=1_350)
    parser.add_argument(
        "--clock", type=float, nargs=2, default=(10, 0.1), help="seconds, increment"
    )
    parser.add_argument("--set", nargs="+", default=[], help="overrides for the agent")
    parser.add_argument("--seed", type=int, default=0)
    arguments = parser.parse_args()
    if arguments.mode == "record" and Path(arguments.path).exists():
        parser.error(f"{arguments.path} exists; name a new file")
    rng = random.Random(arguments.seed)
    command = find_command("uci:stockfish")
    if arguments.mode == "record":
        record(command, Path(arguments.path), arguments.games, arguments.depth, rng)
        return
    with SimpleEngine.popen_uci(command) as stockfish:
        match(stockfish, arguments, rng)


if __name__ == "__main__":
    main()
