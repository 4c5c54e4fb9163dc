"""Single-player games on grids, with a new random layout in each episode.

The actions are up, right, down and left. `info["success"]` is whether a puzzle was solved.
"""

# ruff: noqa: D102
import importlib
from collections.abc import Sequence
from itertools import pairwise
from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

Cell = tuple[int, int]
Step = tuple[Any, float, bool, bool, dict[str, Any]]
MOVES = ((-1, 0), (0, 1), (1, 0), (0, -1))


def moved(cell: Cell, action: Any, times: int = 1) -> Cell:
    """Returns the cell that lies `times` steps from `cell` in the direction of an action."""
    return cell[0] + times * MOVES[action][0], cell[1] + times * MOVES[action][1]


class Grid(gymnasium.Env[Any, Any]):
    """A task whose state is one immutable tuple, so that `search.dynamics=rules` can copy it."""

    def __init__(self, num_planes: int, side: int) -> None:
        self.side, self.shape = side, (num_planes, side, side)
        self.state: Any = None
        self.observation_space = spaces.Box(0, 1, self.shape, np.float32)
        self.action_space = spaces.Discrete(len(MOVES))

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        super().reset(seed=seed)
        self.state = None
        while self.state is None:
            self.state = self.generate()
        return self.observe(), {}

    def generate(self) -> Any:
        """Returns a random initial state, or None to try again."""
        raise NotImplementedError

    def planes(self) -> Any:
        """Returns the occupied cells of each plane."""
        raise NotImplementedError

    def observe(self) -> Any:
        frame = np.zeros(self.shape, np.float32)
        for plane, cells in zip(frame, self.planes(), strict=True):
            for cell in cells:
                plane[cell] = 1
        return frame

    def pick(self, items: Sequence[Cell]) -> Cell:
        return items[int(self.np_random.integers(len(items)))]

    def cells(self, margin: int = 0) -> list[Cell]:
        inside = range(margin, self.side - margin)
        return [(row, column) for row in inside for column in inside]

    def get_state(self) -> Any:
        return self.state

    def set_state(self, state: Any) -> None:
        self.state = state


class Sokoban(Grid):
    """Planes: walls, targets, boxes, player. Levels come from reverse play, so all are solvable.

    A step costs 0.1. Pushing a box onto a target earns 1, off a target -1, and finishing 10.
    """

    def __init__(self, side: int = 7, boxes: int = 2) -> None:
        super().__init__(4, side)
        self.num_boxes = boxes

    def generate(self) -> Any:
        inside = self.cells(1)
        order = [inside[i] for i in self.np_random.permutation(len(inside))]
        floor = order[self.np_random.integers(2, 7) :]
        walls = frozenset(self.cells()) - set(floor)
        targets, player = frozenset(floor[: self.num_boxes]), floor[self.num_boxes]
        boxes, best, best_distance = targets, None, 0
        for action, chance in zip(
            self.np_random.integers(4, size=300), self.np_random.random(300), strict=True
        ):
            ahead, back = moved(player, action), moved(player, action, -1)
            if ahead in walls or ahead in boxes:
                continue
            if back in boxes and chance < 0.7:
                boxes = boxes - {back} | {player}
            player = ahead
            if not boxes & targets and chance < 0.85:
                distance = sum(min(abs(r - y) + abs(c - x) for y, x in targets) for r, c in boxes)
                if distance >= best_distance:
                    best, best_distance = (walls, targets, boxes, player), distance
        return best

    def planes(self) -> Any:
        walls, targets, boxes, player = self.state
        return walls, targets, boxes, [player]

    def step(self, action: Any) -> Step:
        walls, targets, boxes, player = self.state
        ahead, beyond, placed = (
            moved(player, action),
            moved(player, action, 2),
            len(boxes & targets),
        )
        if ahead in boxes and beyond not in walls and beyond not in boxes:
            boxes = boxes - {ahead} | {beyond}
        if ahead not in walls and ahead not in boxes:
            player = ahead
        self.state, solved = (walls, targets, boxes, player), boxes == targets
        reward = -0.1 + len(boxes & targets) - placed + 10 * solved
        return self.observe(), reward, solved, False, {"success": solved}


class Snake(Grid):
    """Planes: head, food, and for each direction the segments whose successor lies that way.

    Food earns 1 and reappears on a random free cell. Hitting the border or the body, also by
    reversing, ends the episode with no reward. The score is the amount of food eaten.
    """

    def __init__(self, side: int = 8) -> None:
        super().__init__(6, side)

    def generate(self) -> Any:
        head, action = self.pick(self.cells(2)), self.np_random.integers(4)
        body = tuple(moved(head, action, -i) for i in range(3))
        return body, self.pick([cell for cell in self.cells() if cell not in body])

    def planes(self) -> Any:
        body, food = self.state
        links: list[list[Cell]] = [[], [], [], []]
        for front, back in pairwise(body):
            links[MOVES.index((front[0] - back[0], front[1] - back[1]))].append(back)
        return [body[0]], [food], *links

    def step(self, action: Any) -> Step:
        body, food = self.state
        head = moved(body[0], action)
        if head in body[:-1] or min(head) < 0 or max(head) >= self.side:
            return self.observe(), 0.0, True, False, {}
        eats = head == food
        body = (head, *body) if eats else (head, *body[:-1])
        full = len(body) == self.side**2
        if eats and not full:
            food = self.pick([cell for cell in self.cells() if cell not in body])
        self.state = body, food
        return self.observe(), float(eats), full, False, {}


class KeyMaze(Grid):
    """Planes: walls, key, door, goal, player. The door opens once the key has been picked up.

    The maze is a random spanning tree with two more openings, and the door always blocks the way
    to the goal. The key earns 1, and the goal earns 1 and ends the episode.
    """

    def __init__(self, side: int = 9) -> None:
        super().__init__(5, side)

    def generate(self) -> Any:
        rooms = [(r, c) for r, c in self.cells(1) if r % 2 and c % 2]
        floor = {self.pick(rooms)}
        while not floor.issuperset(rooms):
            room, action = self.pick(rooms), self.np_random.integers(4)
            if room in floor and (other := moved(room, action, 2)) in rooms and other not in floor:
                floor |= {moved(room, action), other}
        gaps = [(r, c) for r, c in self.cells(1) if (r + c) % 2]
        for _ in range(2):
            floor.add(self.pick([gap for gap in gaps if gap not in floor]))
        door, player = self.pick([gap for gap in gaps if gap in floor]), self.pick(rooms)
        near = [player]
        for cell in near:
            ahead = (moved(cell, action) for action in range(4))
            near += [each for each in ahead if each in floor and each != door and each not in near]
        far = sorted(floor - set(near) - {door})
        if len(near) < 8 or not far:
            return None
        return (
            frozenset(self.cells()) - floor,
            (self.pick(near[1:]),),
            (door,),
            self.pick(far),
            player,
        )

    def planes(self) -> Any:
        walls, key, door, goal, player = self.state
        return walls, key, door, [goal], [player]

    def step(self, action: Any) -> Step:
        walls, key, door, goal, player = self.state
        ahead = moved(player, action)
        if ahead not in walls and not (key and ahead in door):
            player = ahead
        found, solved = player in key, player == goal
        self.state = walls, () if found else key, () if player in door else door, goal, player
        return self.observe(), float(found + solved), solved, False, {"success": solved}


class Merge(gymnasium.Env[Any, Any]):
    """The game 2048, with the exponents of its tiles as integer codes, and an action mask."""

    def __init__(self) -> None:
        self.observation_space = spaces.Box(0, 17, (4, 4), np.uint8)
        self.action_space = spaces.Discrete(len(MOVES))
        self.board = np.zeros((4, 4), np.uint8)

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        super().reset(seed=seed)
        self.board = np.zeros((4, 4), np.uint8)
        self.spawn()
        return self.spawn()

    def step(self, action: Any) -> Step:
        self.board, reward = self.slide(int(action))
        observation, info = self.spawn()
        return observation, reward, not info["action_mask"].any(), False, info

    def spawn(self) -> tuple[Any, dict[str, Any]]:
        cell = self.np_random.choice(np.flatnonzero(self.board == 0))
        self.board.flat[cell] = 1 + (self.np_random.random() < 0.1)
        mask = [(self.slide(action)[0] != self.board).any() for action in range(len(MOVES))]
        return self.board.copy(), {"action_mask": np.array(mask)}

    def slide(self, action: int) -> tuple[Any, float]:
        """Returns the board after a move, and the sum of the merged tiles."""
        rows, reward = [], 0.0
        for row in np.rot90(self.board, action + 1).tolist():  # the move is now to the left
            tiles, merged = [each for each in row if each], []
            while tiles:
                merged.append(tiles.pop(0))
                if tiles and tiles[0] == merged[-1]:
                    merged[-1] = tiles.pop(0) + 1
                    reward += 2.0 ** merged[-1]
            rows.append(merged + [0] * (4 - len(merged)))
        return np.rot90(np.array(rows, np.uint8), -action - 1).copy(), reward


def small_tetris(render_mode: str | None = None) -> gymnasium.Env[Any, Any]:
    """Returns Tetris-Gymnasium on 10x6 cells, with planes for all and for falling tiles."""
    env = importlib.import_module("tetris_gymnasium.envs").Tetris(render_mode, width=6, height=10)
    inside = np.s_[: -env.padding, env.padding : -env.padding]

    def planes(seen: Any) -> Any:
        tiles = seen["board"][inside] > 0
        return np.stack([tiles, tiles & (seen["active_tetromino_mask"][inside] > 0)])

    space = spaces.Box(0, 1, (2, 10, 6), np.bool_)  # type: ignore[arg-type]
    return gymnasium.wrappers.TransformObservation(env, planes, space)


def drawn(game: str, render_mode: str | None = None) -> gymnasium.Env[Any, Any]:
    """Returns a `Grid` game as RGB images, with a random sprite of 8x8 pixels for each plane."""
    env: Grid = {"Sokoban": Sokoban, "Snake": Snake}[game]()
    rng, (count, side, _) = np.random.default_rng(0), env.shape
    sprites = rng.integers(200, size=(count + 1, 1, 1, 3)) + rng.integers(56, size=(8, 8, 1))
    floor, *layers = np.tile(sprites.astype(np.uint8), (1, side, side, 1))
    opaque = rng.random((count, 8, 8)) < 0.6  # objects below a sprite show through it

    def image(planes: Any) -> Any:
        pixels = floor.copy()
        for plane, layer, mask in zip(planes > 0, layers, opaque, strict=True):
            np.copyto(pixels, layer, where=np.kron(plane, mask)[..., None])
        return pixels

    space = spaces.Box(0, 255, floor.shape, np.uint8)
    return gymnasium.wrappers.TransformObservation(env, image, space)


gymnasium.register("Drawn-v0", f"{__name__}:drawn")
gymnasium.register("Merge-v0", f"{__name__}:Merge", max_episode_steps=2_000)
gymnasium.register("SmallTetris-v0", f"{__name__}:small_tetris", max_episode_steps=1_000)
gymnasium.register("Sokoban-v0", f"{__name__}:Sokoban", max_episode_steps=50)
gymnasium.register("Snake-v0", f"{__name__}:Snake", max_episode_steps=400)
gymnasium.register("KeyMaze-v0", f"{__name__}:KeyMaze", max_episode_steps=60)
