"""One guessing game with any mix of dice and hidden cards, for each library and generator.

Players take turns, and guess a number from 0 to 2. A right guess gains a point.
"""

import os
import random

import gymnasium
import numpy as np
from gymnasium import spaces
from numpy.random import default_rng
from pettingzoo import AECEnv

NUM_MOVES = 8
OBSERVATIONS = spaces.Box(0, 40, (15,), np.int8)
MODULE_RNG = np.random.default_rng(0)


class Rules:
    """The state of one game.

    Args:
        dice: Whether each move also gains the points of a die.
        cards: What is guessed. `open`: a number of the market. `deck`: a card that was shuffled at
            the start. `drawn` and `reshuffled`: one that the step draws, or shuffles the deck for.
            `hands`, `first_hand` and `drawn_hand`: the opponent's card, which both players get at
            the start, or only player 0, or each before their turn. `moves`: the last guess.
        market: Whether the start has nine public random digits, so that no position repeats.
    """

    def __init__(self, draw, dice, cards, market):
        self.dice, self.cards = dice, cards
        self.market = [draw(10) if market else 0 for _ in range(9)]
        self.deck = [index % 3 for index in range(12)]
        if cards in ("deck", "reshuffled"):
            self.shuffle(draw)
        self.hands = [draw(3), draw(3)] if cards == "hands" else [0, 0]
        if cards == "first_hand":
            self.hands[0] = draw(3)
        self.points, self.turn, self.last, self.shown = [0, 0], 0, 0, [0, 0]

    def shuffle(self, draw):
        for index in range(len(self.deck) - 1, 0, -1):
            other = draw(index + 1)
            self.deck[index], self.deck[other] = self.deck[other], self.deck[index]

    @property
    def mover(self):
        return self.turn % 2

    def play(self, action, draw):
        """Returns the mover's reward."""
        mover = self.mover
        if self.cards == "reshuffled":
            self.shuffle(draw)
        if self.cards == "drawn":
            answer = draw(3)
        elif self.cards in ("deck", "reshuffled"):
            answer = self.shown[mover] = self.deck.pop()
        elif self.cards == "open":
            answer = self.market[self.turn] % 3
        else:
            answer = self.last if self.cards == "moves" else self.hands[1 - mover]
        self.points[mover] += int(action == answer) + (draw(3) if self.dice else 0)
        if self.cards == "drawn_hand":
            self.hands[1 - mover] = draw(3)
        self.turn, self.last = self.turn + 1, action
        return float(np.sign(self.points[mover] - self.points[1 - mover])) * self.is_over

    @property
    def is_over(self):
        return self.turn == NUM_MOVES

    def view(self, player):
        public = [*self.market, *self.points, self.turn, *self.shown]
        return np.array([*public, self.hands[player]], np.int8)


class Guessing(gymnasium.Env):
    """`source` names the way in which it gets its random numbers."""

    observation_space, action_space = OBSERVATIONS, spaces.Discrete(3)

    def __init__(self, dice=False, cards="open", market=True, source="np_random", declared=None):
        self.options, self.source = (dice, cards, market), source
        self.metadata = {"render_modes": [], "muzero": declared or {}}
        self.rng = np.random.RandomState(0)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        makers = {
            "default_rng": np.random.default_rng,
            "imported": default_rng,
            "Random": random.Random,
            "RandomState": np.random.RandomState,
            "PCG64": lambda seed: np.random.Generator(np.random.PCG64(seed)),
        }
        if self.source in makers:
            self.rng = makers[self.source](seed)
        elif self.source in ("random", "np.random"):
            (random if self.source == "random" else np.random).seed(seed)
        self.rules = Rules(self.draw, *self.options)
        return self.rules.view(0), {"to_play": 0}

    def draw(self, count):
        if self.source == "system":
            return os.urandom(1)[0] % count
        shared = {"random": random, "np.random": np.random, "module": MODULE_RNG}
        rng = self.np_random if self.source == "np_random" else shared.get(self.source, self.rng)
        return int(rng.random() * count)

    def step(self, action):
        rules = self.rules
        reward = rules.play(int(action), self.draw)
        return rules.view(rules.mover), reward, rules.is_over, False, {"to_play": rules.mover}

    def render(self):
        print("deck", self.rules.deck, "hands", self.rules.hands)


class Alone(Guessing):
    """One player makes all moves, and is paid for each point."""

    def reset(self, *, seed=None, options=None):
        return super().reset(seed=seed)[0], {}

    def step(self, action):
        before = sum(self.rules.points)
        observation, _, is_over, _, _ = super().step(action)
        return observation, float(sum(self.rules.points) - before), is_over, False, {}


class Foreseen(Guessing):
    """Its dice come from a generator in its state, which copies do not reseed."""

    def reset(self, *, seed=None, options=None):
        self.generators = [np.random.default_rng(seed)]
        return super().reset(seed=seed)

    def draw(self, count):
        return int(self.generators[0].integers(count))

    def get_state(self):
        return self.rules, self.generators

    def set_state(self, state):
        self.rules, self.generators = state


class GuessingAEC(AECEnv):
    def __init__(self, **options):
        self.metadata = {"name": "guessing"}
        self.possible_agents = ["a", "b"]
        self.game = Guessing(**{"source": "default_rng", **options})

    def observation_space(self, agent):
        return self.game.observation_space

    def action_space(self, agent):
        return self.game.action_space

    def reset(self, seed=None, options=None):
        self.game.reset(seed=seed)
        self.agents, self.agent_selection = ["a", "b"], "a"
        self.rewards, self._cumulative_rewards = {"a": 0, "b": 0}, {"a": 0, "b": 0}
        self.terminations = {"a": False, "b": False}
        self.truncations, self.infos = dict(self.terminations), {"a": {}, "b": {}}

    def observe(self, agent):
        return self.game.rules.view("ab".index(agent))

    def step(self, action):
        """Like many custom games, it does not implement the steps of finished agents."""
        mover = self.agent_selection
        _, reward, is_over, _, info = self.game.step(action)
        self.agent_selection = "ab"[info["to_play"]]
        self.rewards = {mover: reward, self.agent_selection: -reward}
        self.terminations = dict.fromkeys("ab", is_over)
        self._accumulate_rewards()


for each in (Guessing, Alone, Foreseen):
    gymnasium.register(f"Secrets{each.__name__}-v0", each)
