"""Three board games with observations and actions as people write them.

`form="flat"` shows a game as one vector, and `form="prepared"` as planes with an `action_layout`.
The rules are compiled, so that `suite.rollouts` can play long matches quickly. A state is an int8
vector that starts with the player to move and the winner.
"""

# ruff: noqa: D102
from collections.abc import Callable
from typing import Any, ClassVar

import gymnasium
import numpy as np
import numpy.typing as npt
from gymnasium import spaces
from numba import njit

State = npt.NDArray[np.int8]
Moves = npt.NDArray[np.int64]
Parts = dict[str, Any]

PLAYER, WINNER, BOARD = 0, 1, 2
"""Offsets in a state."""
NOBODY, DRAW = -1, 2
STEPS = np.array([(r, c) for r in (-1, 0, 1) for c in (-1, 0, 1) if r or c])
CAPTURES = BOARD + 81
WORKERS = BOARD + 25
SCORES = BOARD + 24
BOXES = np.array(
    [(x, x + 3, 12 + x + x // 3, 13 + x + x // 3) for x in range(9)]  # top, bottom, left, right
)


@njit(inline="always")
def _walk(square: int, direction: int, distance: int, side: int) -> int:
    """Returns the square in a direction, or -1 beyond the edge."""
    row = square // side + distance * STEPS[direction, 0]
    column = square % side + distance * STEPS[direction, 1]
    return int(row * side + column) if 0 <= row < side and 0 <= column < side else -1


@njit(cache=True)
def _pente_moves(state: State) -> Moves:
    return np.flatnonzero(state[BOARD:CAPTURES] == 0)


@njit(cache=True)
def _pente_play(state: State, move: int) -> None:
    player = state[PLAYER]
    stone = 1 - 2 * player
    board = state[BOARD:CAPTURES]
    board[move] = stone
    longest = 0
    for direction in range(8):
        first = _walk(move, direction, 1, 9)
        second = _walk(move, direction, 2, 9)
        third = _walk(move, direction, 3, 9)
        if third >= 0 and board[first] == board[second] == -stone == -board[third]:
            board[first] = 0
            board[second] = 0
            state[CAPTURES + player] = min(state[CAPTURES + player] + 1, 5)
    for direction in range(4):
        length = 1
        for way in (direction, 7 - direction):
            square = _walk(move, way, 1, 9)
            while square >= 0 and board[square] == stone:
                length += 1
                square = _walk(square, way, 1, 9)
        longest = max(longest, length)

    state[PLAYER] = 1 - player
    if state[CAPTURES + player] == 5 or longest >= 5:
        state[WINNER] = player
    elif board.all():
        state[WINNER] = DRAW


@njit(cache=True)
def _towers_moves(state: State) -> Moves:
    heights = state[BOARD:WORKERS]
    is_free = heights < 4
    for square in state[WORKERS:]:
        is_free[square] = False
    is_legal = np.zeros(128, np.bool_)
    for worker in range(2):
        origin = state[WORKERS + 2 * state[PLAYER] + worker]
        for step in range(8):
            target = _walk(origin, step, 1, 5)
            if target < 0 or not is_free[target] or heights[target] > heights[origin] + 1:
                continue
            for build in range(8):
                site = _walk(target, build, 1, 5)
                can_build = site == origin or (site >= 0 and is_free[site])
                is_legal[64 * worker + 8 * step + build] = can_build
    return np.flatnonzero(is_legal)


@njit(cache=True)
def _towers_play(state: State, move: int) -> None:
    player = state[PLAYER]
    worker = WORKERS + 2 * player + move // 64
    target = _walk(state[worker], move // 8 % 8, 1, 5)
    state[worker] = target
    state[BOARD + _walk(target, move % 8, 1, 5)] += 1
    state[PLAYER] = 1 - player
    if state[BOARD + target] == 3 or len(_towers_moves(state)) == 0:
        state[WINNER] = player


@njit(cache=True)
def _dots_moves(state: State) -> Moves:
    return np.flatnonzero(state[BOARD:SCORES] == 0)


@njit(cache=True)
def _dots_play(state: State, move: int) -> None:
    edges = state[BOARD:SCORES]
    edges[move] = 1
    closed = 0
    for top, bottom, left, right in BOXES:
        if move in (top, bottom, left, right):
            closed += edges[top] & edges[bottom] & edges[left] & edges[right]
    state[SCORES + state[PLAYER]] += closed
    if closed == 0:
        state[PLAYER] = 1 - state[PLAYER]
    if edges.all():
        state[WINNER] = state[SCORES + 1] > state[SCORES]


class Game(gymnasium.Env[Any, Any]):
    """Shows a game in one of its forms. `legal` maps each legal action to its move."""

    num_moves: ClassVar[int]
    bounds: ClassVar[dict[str, tuple[int, int]]]
    moves: Callable[[State], Moves]
    play: Callable[[State, int], None]

    def __init__(self, form: str = "written") -> None:
        self.form = form
        self.state = self.start()
        self.action_space = spaces.Discrete(self.num_moves)
        shown = self.observe()
        if form == "prepared":
            layout = self.layout()
            self.metadata = self.metadata | {"muzero": {"action_layout": layout}}
            self.action_space = spaces.Discrete(len(layout))
            self.observation_space = spaces.Box(0, 1, shown.shape, np.float32)
        elif form == "flat":
            limits = np.array(list(self.bounds.values()))
            self.observation_space = spaces.Box(limits.min(), limits.max(), shown.shape, np.int8)
        else:
            self.observation_space = spaces.Dict(
                {
                    name: spaces.Box(*self.bounds[name], x.shape, np.int8)
                    for name, x in shown.items()
                }
            )

    def start(self) -> State:
        raise NotImplementedError

    def parts(self) -> Parts:
        raise NotImplementedError

    def planes(self, parts: Parts) -> list[Any]:
        raise NotImplementedError

    def layout(self) -> list[tuple[int, int, int]]:
        raise NotImplementedError

    def actions_of(self, moves: Moves) -> Moves:
        return moves

    def own_first(self, offset: int) -> State:
        """Returns a pair of numbers, starting with that of the player to move."""
        return np.roll(self.state[offset : offset + 2], self.state[PLAYER])

    def observe(self) -> Any:
        parts = {name: np.array(part, np.int8) for name, part in self.parts().items()}
        if self.form == "prepared":
            return np.array(np.broadcast_arrays(*self.planes(parts)), np.float32)
        return np.concatenate(list(parts.values()), None) if self.form == "flat" else parts

    def show(self, state: State) -> tuple[Any, dict[str, Any]]:
        """Moves to a state, and returns its observation and `info`."""
        self.state = state
        moves = self.moves(state)[: None if state[WINNER] == NOBODY else 0]
        actions = self.actions_of(moves)
        self.legal = dict(zip(actions.tolist(), moves.tolist(), strict=True))
        mask = np.zeros(self.action_space.n, np.bool_)  # type: ignore[attr-defined]
        mask[actions] = True
        return self.observe(), {"to_play": int(state[PLAYER]), "action_mask": mask}

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        super().reset(seed=seed)
        return self.show(self.start())

    def step(self, action: Any) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        mover = self.state[PLAYER]
        state = self.state.copy()
        self.play(state, self.legal[int(action)])
        observation, info = self.show(state)
        reward = float(state[WINNER] == mover) - float(state[WINNER] == 1 - mover)
        return observation, reward, bool(state[WINNER] != NOBODY), False, info

    def get_state(self) -> tuple[State, dict[int, int]]:
        return self.state, self.legal

    def set_state(self, saved: tuple[State, dict[int, int]]) -> None:
        self.state, self.legal = saved


class Pente(Game):
    """Five in a row win on 9x9 squares, and so do five captured pairs."""

    num_moves = 81
    bounds: ClassVar = {"board": (-1, 1), "captures": (0, 5)}
    moves = staticmethod(_pente_moves)
    play = staticmethod(_pente_play)

    def start(self) -> State:
        return np.array([0, NOBODY, *[0] * 83], np.int8)

    def parts(self) -> Parts:
        board = self.state[BOARD:CAPTURES].reshape(9, 9) * (1 - 2 * self.state[PLAYER])
        return {"board": board, "captures": self.own_first(CAPTURES)}

    def planes(self, parts: Parts) -> list[Any]:
        return [parts["board"] == 1, parts["board"] == -1, *(parts["captures"] / 5)]

    def layout(self) -> list[tuple[int, int, int]]:
        return [(action // 9, action % 9, 0) for action in range(81)]


class Towers(Game):
    """The rules of Santorini. An action names a worker, a step and where to build."""

    num_moves = 128
    bounds: ClassVar = {"heights": (0, 4), "workers": (-2, 2)}
    moves = staticmethod(_towers_moves)
    play = staticmethod(_towers_play)

    def start(self) -> State:
        return np.array([0, NOBODY, *[0] * 25, *self.np_random.permutation(25)[:4]], np.int8)

    def parts(self) -> Parts:
        workers = np.zeros(25, np.int8)
        workers[self.state[WORKERS:]] = (-1, -2, 1, 2) if self.state[PLAYER] else (1, 2, -1, -2)
        heights = self.state[BOARD:WORKERS]
        return {"heights": heights.reshape(5, 5), "workers": workers.reshape(5, 5)}

    def planes(self, parts: Parts) -> list[Any]:
        workers = parts["workers"]
        return [workers > 0, workers < 0, *(parts["heights"] > level for level in range(4))]

    def layout(self) -> list[tuple[int, int, int]]:
        return [(action // 320, action // 64 % 5, action % 64) for action in range(1_600)]

    def actions_of(self, moves: Moves) -> Moves:
        if self.form != "prepared":
            return moves
        origins = self.state[WORKERS + 2 * self.state[PLAYER] + moves // 64].astype(np.int64)
        return 64 * origins + moves % 64


class Dots(Game):
    """Dots and boxes with 3x3 boxes. The two arrays of edges differ in shape."""

    num_moves = 24
    bounds: ClassVar = {"across": (0, 1), "down": (0, 1), "scores": (0, 9)}
    moves = staticmethod(_dots_moves)
    play = staticmethod(_dots_play)

    def start(self) -> State:
        return np.array([0, NOBODY, *[0] * 26], np.int8)

    def parts(self) -> Parts:
        across, down = self.state[BOARD:SCORES].reshape(2, 12)
        scores = self.own_first(SCORES)
        return {"across": across.reshape(4, 3), "down": down.reshape(3, 4), "scores": scores}

    def planes(self, parts: Parts) -> list[Any]:
        across = np.pad(parts["across"], ((0, 0), (0, 1)))
        down = np.pad(parts["down"], ((0, 1), (0, 0)))
        return [across, down, *(score > k for score in parts["scores"] for k in range(5))]

    def layout(self) -> list[tuple[int, int, int]]:
        return [(x // 3, x % 3, 0) for x in range(12)] + [(x // 4, x % 4, 1) for x in range(12)]


for _game in (Pente, Towers, Dots):
    gymnasium.register(f"Suite{_game.__name__}-v0", f"{__name__}:{_game.__name__}")
