"""Two-player games in the ways that people write them."""

import random
import threading

import gymnasium
import numpy as np
import pyspiel
from gymnasium import spaces

from examples.own_board_game import Isolation
from muzero.config.environments import GymConfig
from muzero.envs.interface import DERIVED, with_interface
from muzero.envs.registry import describe_env, make_game

STEPS = [(-1, 0), (0, -1), (0, 1), (1, 0)]
DOMINOES = [(x, x + 1) for x in range(25) if x % 5 < 4] + [(x, x + 5) for x in range(20)]


def codes(low, high, *shape):
    return spaces.Box(low, high, shape, np.int8)


class Game(gymnasium.Env):
    """Subclasses define `start`, `moves`, `play`, which returns a final reward, and `see`."""

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.player = 0
        self.start()
        return self.see(), self.info()

    def step(self, action):
        reward = self.play(action)
        return self.see(), reward or 0.0, reward is not None, False, self.info()

    def info(self):
        mask = np.isin(np.arange(self.action_space.n), self.moves())
        return {"to_play": self.player, "action_mask": mask}

    def pass_turn(self):
        """Returns 1 if the other player cannot move."""
        self.player = 1 - self.player
        return None if self.moves() else 1.0


class Climb(Game):
    """A worker steps and then builds; height 2 wins. Actions name a worker and two directions."""

    action_space = spaces.Discrete(32)
    observation_space = spaces.Dict(heights=codes(0, 3, 4, 4), workers=codes(-2, 2, 4, 4))

    def start(self):
        self.heights = np.zeros((4, 4), np.int8)
        self.workers = [divmod(int(x), 4) for x in self.np_random.permutation(16)[:4]]

    def squares(self, action):
        origin = self.workers[2 * self.player + action // 16]
        target = tuple(np.add(origin, STEPS[action // 4 % 4]).tolist())
        return origin, target, tuple(np.add(target, STEPS[action % 4]).tolist())

    def allows(self, origin, target, site):
        if not all(0 <= x < 4 for x in target + site) or target in self.workers:
            return False
        can_build = self.heights[site] < 3 and (site == origin or site not in self.workers)
        return can_build and self.heights[target] <= min(self.heights[origin] + 1, 2)

    def moves(self):
        return [action for action in range(32) if self.allows(*self.squares(action))]

    def play(self, action):
        _, target, site = self.squares(action)
        self.workers[2 * self.player + action // 16] = target
        self.heights[site] += 1
        return self.pass_turn() or (1.0 if self.heights[target] == 2 else None)

    def see(self):
        workers = np.zeros((4, 4), np.int8)
        for square, code in zip(self.workers, (1, 2, -1, -2), strict=True):
            workers[square] = -code if self.player else code
        return {"heights": self.heights.copy(), "workers": workers}


class Boxes(Game):
    """Dots and boxes on 3x3 boxes: arrays of different sizes, scores and extra turns."""

    action_space = spaces.Discrete(24)
    observation_space = spaces.Dict(
        across=codes(0, 1, 4, 3), down=codes(0, 1, 3, 4), scores=codes(0, 9, 2)
    )

    def start(self):
        self.edges = np.zeros(24, np.int8)
        self.scores = [0, 0]

    def moves(self):
        return np.flatnonzero(self.edges == 0).tolist()

    def play(self, action):
        self.edges[action] = 1
        across, down = self.edges[:12].reshape(4, 3), self.edges[12:].reshape(3, 4)
        closed = int((across[1:] & across[:-1] & down[:, 1:] & down[:, :-1]).sum())
        gain = closed - sum(self.scores)
        self.scores[self.player] += gain
        if closed == 9:
            return 1.0 if self.scores[self.player] > 4 else -1.0
        self.player ^= gain == 0
        return None

    def see(self):
        return {
            "across": self.edges[:12].reshape(4, 3).copy(),
            "down": self.edges[12:].reshape(3, 4).copy(),
            "scores": np.array([self.scores[self.player], self.scores[1 - self.player]], np.int8),
        }


class Cram(Game):
    """Players place dominoes, which are numbered in a shuffled list."""

    PLACES = tuple(random.Random(0).sample(DOMINOES, len(DOMINOES)))
    action_space = spaces.Discrete(len(PLACES))
    observation_space = spaces.Tuple([codes(0, 1, 5, 5), spaces.Discrete(2)])

    def start(self):
        self.board = np.zeros(25, np.int8)

    def moves(self):
        return [a for a, place in enumerate(self.PLACES) if not self.board[list(place)].any()]

    def play(self, action):
        self.board[list(self.PLACES[action])] = 1
        return self.pass_turn()

    def see(self):
        return self.board.reshape(5, 5).copy(), self.player


class Pawns(Game):
    """Pawns race across 7x7 squares. An action is two squares, and the mask is a table."""

    action_space = spaces.MultiDiscrete([49, 49])
    observation_space = codes(0, 2, 7, 7)

    def start(self):
        self.board = np.repeat([1, 0, 2], [7, 35, 7]).astype(np.int8)

    def moves(self):
        forward = -7 if self.player else 7
        return [
            (origin, origin + forward + side)
            for origin in np.flatnonzero(self.board == self.player + 1).tolist()
            for side in (-1, 0, 1)
            if 0 <= origin % 7 + side < 7 and 0 <= origin + forward < 49
            if self.board[origin + forward + side] in (0, (2 - self.player) * abs(side))
        ]

    def play(self, action):
        origin, target = action
        self.board[[origin, target]] = 0, self.player + 1
        return self.pass_turn() or (None if 7 <= target < 42 else 1.0)

    def see(self):
        return self.board.reshape(7, 7).copy()

    def info(self):
        mask = np.zeros((49, 49), bool)
        for move in self.moves():
            mask[move] = True
        return {"to_play": self.player, "action_mask": mask}


class Islands(Game):
    """A turn has two moves: a king steps, and then a tile sinks. The board has a fixed side."""

    action_space = spaces.Discrete(4 + 25)
    observation_space = spaces.Dict(
        kings=codes(0, 2, 5, 5), phase=spaces.Discrete(2), tiles=codes(0, 1, 5, 5)
    )

    def start(self):
        self.tiles = {divmod(x, 5) for x in range(25)}
        self.kings = [(0, 2), (4, 2)]
        self.phase = 0

    def square(self, action):
        if action >= 4:
            return divmod(action - 4, 5)
        return tuple(np.add(self.kings[self.player], STEPS[action]).tolist())

    def moves(self):
        actions = range(4, 29) if self.phase else range(4)
        return [x for x in actions if self.square(x) in self.tiles.difference(self.kings)]

    def play(self, action):
        self.phase = 1 - self.phase
        if self.phase:
            self.kings[self.player] = self.square(action)
            return None
        self.tiles.remove(self.square(action))
        return self.pass_turn()

    def see(self):
        kings = np.zeros((5, 5), np.int8)
        kings[tuple(zip(*self.kings, strict=True))] = 1, 2
        tiles = np.array([divmod(x, 5) in self.tiles for x in range(25)], np.int8)
        return {"kings": kings, "phase": self.phase, "tiles": tiles.reshape(5, 5)}


class IslandsWithTurn(Islands):
    observation_space = spaces.Dict(**Islands.observation_space, turn=spaces.Discrete(2))

    def see(self):
        return super().see() | {"turn": self.player}


class PawnsWithTurn(Pawns):
    observation_space = spaces.Tuple([Pawns.observation_space, spaces.Discrete(2)])

    def see(self):
        return super().see(), self.player


class FixedBoxes(Boxes):
    def see(self):
        return super().see() | {"scores": np.array(self.scores, np.int8)}


class CountedIslands(Islands):
    """A one-hot counter, each of whose values would need a plane."""

    observation_space = spaces.Dict(**Islands.observation_space, left=spaces.Discrete(200))

    def see(self):
        return super().see() | {"left": len(self.tiles)}


class FlatClimb(Climb):
    observation_space = codes(-2, 3, 32)

    def see(self):
        return np.concatenate([part.ravel() for part in super().see().values()])


class Race(Game):
    """Take one point, or roll for up to six with Python's global generator. Ten points win."""

    action_space = spaces.Discrete(2, start=5)
    observation_space = codes(0, 15, 2)

    def start(self):
        self.points = [0, 0]

    def info(self):
        return {"to_play": self.player}

    def roll(self):
        return random.randint(1, 6)

    def play(self, action):
        self.points[self.player] += 1 if action == 5 else self.roll()
        self.player = 1 - self.player
        return 1.0 if max(self.points) >= 10 else None

    def see(self):
        return np.array([self.points[self.player], self.points[1 - self.player]], np.int8)

    def render(self):
        print(f"<i>{self.points[0]}</i> to {self.points[1]}")

    def action_to_string(self, action):
        return {5: "step", 6: "<b>roll</b>"}[action]


class Crosshair(Game):
    """Two dice name a row and a column, in which to take a square. Three in one of them win."""

    action_space = spaces.Discrete(16)
    observation_space = spaces.Dict(
        board=codes(-1, 1, 4, 4), dice=spaces.MultiDiscrete([4, 4], start=[1, 1])
    )

    def start(self):
        self.board = np.zeros((4, 4), np.int8)
        self.dice = self.np_random.integers(1, 5, 2)

    def moves(self):
        rows, columns = np.indices((4, 4)) + 1
        is_named = (rows == self.dice[0]) | (columns == self.dice[1])
        return np.flatnonzero(is_named & (self.board == 0)).tolist()

    def play(self, action):
        self.board.flat[action] = 1 - 2 * self.player
        own = self.board == 1 - 2 * self.player
        if max(*own.sum(0), *own.sum(1)) == 3:
            return 1.0
        self.dice = self.np_random.integers(1, 5, 2)
        return self.pass_turn()

    def see(self):
        return {"board": self.board.copy(), "dice": self.dice.copy()}


class Auction(Game):
    """Buy the cards of a market with coins. It has no board, and one number is a real one."""

    action_space = spaces.Discrete(8)

    def __init__(self, dtype="int8"):
        self.observation_space = spaces.Dict(
            market=spaces.Box(0, 100, (7, 2), dtype),
            coins=codes(0, 100, 2),
            crowns=codes(0, 50, 1),
            points=codes(0, 100, 2),
            tension=spaces.Box(0.0, 1.0, (1,)),
        )

    def start(self):
        dtype = self.observation_space["market"].dtype
        self.market = self.np_random.integers(1, 6, (7, 2)).astype(dtype)
        self.coins = np.array([3, 3], np.int8)
        self.points = np.zeros(2, np.int8)

    def moves(self):
        prices = self.market[:, 0]
        coins = self.coins[self.player]
        return np.flatnonzero([*((prices > 0) & (prices <= coins)), coins < 9]).tolist()

    def play(self, action):
        mover = self.player
        price, points = (-2, 0) if action == 7 else self.market[action].tolist()
        self.coins[mover] -= price
        self.points[mover] += points
        self.market[action : action + 1] = 0
        self.player = 1 - mover
        lead = self.points[mover] - self.points[1 - mover]
        return None if self.market.any() else float(np.sign(lead))

    def see(self):
        return {
            "market": self.market.copy(),
            "coins": np.roll(self.coins, self.player),
            "crowns": np.zeros(1, np.int8),
            "points": np.roll(self.points, self.player),
            "tension": np.tanh([self.points.sum() / 20], dtype=np.float32),
        }


class Unseeded(Race):
    """No seed reaches its dice."""

    def roll(self):
        return random.SystemRandom().randint(1, 6)


class Locked(Isolation):
    """Cannot be copied."""

    def __init__(self):
        super().__init__(size=5)
        self.lock = threading.Lock()


class TicTacToe(Game):
    """OpenSpiel's rules, so that its tools can serve as oracles."""

    action_space = spaces.Discrete(9)
    observation_space = codes(0, 1, 3, 3, 3)

    def start(self):
        self.state = pyspiel.load_game("tic_tac_toe").new_initial_state()

    def moves(self):
        return self.state.legal_actions()

    def play(self, action):
        self.state.apply_action(action)
        self.player = 1 - self.player
        return self.state.returns()[1 - self.player] if self.state.is_terminal() else None

    def see(self):
        return np.array(self.state.observation_tensor(0), np.int8).reshape(3, 3, 3)


class LosersReward(TicTacToe):
    def play(self, action):
        reward = super().play(action)
        return reward and -reward


class FirstPlayersWins(TicTacToe):
    def play(self, action):
        reward = super().play(action)
        return reward and float(self.player)


VARIANTS = (FlatClimb, IslandsWithTurn, CountedIslands, PawnsWithTurn, FixedBoxes)
MISTAKES = (Unseeded, Locked, LosersReward, FirstPlayersWins)
for each in (*Game.__subclasses__(), *VARIANTS, *MISTAKES):
    gymnasium.register(f"Own{each.__name__}-v0", each)


def id_of(name):
    if name == "Isolation":
        return "examples.own_board_game:Isolation-v0"
    return f"{__name__}:Own{name}-v0"


def game_of(name, task=None, **settings):
    """Returns the game, with the layout of `task` if there is one."""
    config = describe_env(GymConfig(id=id_of(name), **settings))
    return make_game(config if task is None else with_interface(config, **{DERIVED: task.entry()}))


def after(game, *actions):
    """Returns the position after a seed and some moves."""
    state = game.new_initial_state()
    for action in actions:
        state.apply_action(action)
    return state


def lowest(observation, info):
    return np.flatnonzero(info["action_mask"])[0]


def rolls(observation, info):
    return 6


def lowest_of_state(state):
    return state.legal_actions()[0]


def nine(observation, info):
    return 9
