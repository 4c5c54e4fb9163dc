"""PettingZoo games that differ in how they pay rewards, and in the units of what they show."""

import numpy as np
from gymnasium import spaces
from pettingzoo import AECEnv, ParallelEnv
from pettingzoo.utils import parallel_to_aec

from muzero.config.environments import GymConfig


def quirk(name, *, in_turn=False, kwargs=None, **settings):
    """Returns the settings of a game of this module; `in_turn` converts it to an AEC game."""
    factory, kwargs = (name, kwargs or {})
    if in_turn:
        factory, kwargs = "converted", {"name": name, **kwargs}
    settings = {"seats": True, "factory": f"{__name__}:{factory}", "kwargs": kwargs} | settings
    return GymConfig(id=name, name=name, **settings)


def converted(name, **kwargs):
    return parallel_to_aec(globals()[name](**kwargs))


class Game(ParallelEnv):
    """Two agents see the number of the round. Each earns its action plus 1, and never leaves."""

    metadata = {"name": "game", "render_modes": []}  # noqa: RUF012
    possible_agents, render_mode = ("a", "b"), None
    seen, actions = spaces.Box(-np.inf, np.inf, (1,), np.float32), spaces.Discrete(2)

    def __init__(self, rounds=None):
        self.rounds = rounds

    def observation_space(self, agent):
        return self.seen

    def action_space(self, agent):
        return self.actions

    def reset(self, seed=None, options=None):
        self.agents, self.round = list(self.possible_agents), 0
        self.rng = np.random.default_rng(seed)
        return self.each(self.look), self.each(lambda agent: {})

    def step(self, actions):
        self.round += 1
        rewards = self.pay(actions)
        terminated = self.each(self.leaves)
        truncated = self.each(lambda agent: self.round == self.rounds)
        observations, infos = self.each(self.look), self.each(lambda agent: {})
        self.agents = [each for each in self.agents if not (terminated[each] or truncated[each])]
        return observations, rewards, terminated, truncated, infos

    def each(self, value):
        return {agent: value(agent) for agent in self.agents}

    def look(self, agent):
        return np.float32([self.round])

    def pay(self, actions):
        return self.each(lambda agent: actions[agent] + 1.0)

    def leaves(self, agent):
        return False


class Duel(Game):
    """Matching pennies."""

    def pay(self, actions):
        won = 1.0 if actions["a"] == actions["b"] else -1.0
        return {"a": won, "b": -won}


class Nameless(Game):
    @property
    def possible_agents(self):
        raise AttributeError("possible_agents")


class Relay(Game):
    """`a` leaves after the first round, and both are paid 8 in the fourth and last."""

    possible_agents = ("a", "b", "c")

    def pay(self, actions):
        return dict.fromkeys(self.possible_agents, 8.0 * (self.round == 4))

    def leaves(self, agent):
        return agent == "a" or self.round == 4


class Wide(Game):
    """Continuous actions with `size` dimensions."""

    def __init__(self, size):
        super().__init__(rounds=2)
        self.actions = spaces.Box(0.0, 1.0, (size,), np.float32)

    def pay(self, actions):
        return self.each(lambda agent: float(actions[agent].sum()))


class Gauges(Game):
    """Each agent earns `reward` for pointing at the higher of its two gauges.

    `b` reads its gauges in the reverse order of `units`.
    """

    def __init__(self, units=(1.0, 1.0), offset=0.0, bound=np.inf, reward=1.0):
        super().__init__()
        self.units, self.offset, self.reward, self.values = np.array(units), offset, reward, {}
        self.seen = spaces.Box(-bound, bound, (2,), np.float32)

    def look(self, agent):
        self.values[agent] = self.rng.uniform(-1.0, 1.0, 2)
        units = self.units if agent == "a" else self.units[::-1]
        return (self.offset + units * self.values[agent]).astype(np.float32)

    def pay(self, actions):
        return self.each(
            lambda agent: self.reward * (actions[agent] == self.values[agent].argmax())
        )

    def leaves(self, agent):
        return True


class Revised(Game):
    """A game with Dict spaces. Tests set `changes` to alter it after training."""

    changes = frozenset()

    def __init__(self):
        super().__init__(rounds=3)
        order = -1 if "keys" in self.changes else 1
        bound = 400.0 if "bounds" in self.changes else 100.0
        parts = [("x", spaces.Box(-bound, bound, (1,), np.float32)), ("y", spaces.Discrete(2))]
        self.seen = spaces.Dict((parts[:1] if "part" in self.changes else parts)[::order])
        choices = [("move", spaces.Discrete(2)), ("say", spaces.Discrete(3))]
        self.actions = spaces.Dict(choices[::order])
        self.possible_agents = ("b", "a") if "agents" in self.changes else ("a", "b")

    def look(self, agent):
        return {"x": np.float32([self.rng.uniform(-50, 50)]), "y": self.round % 2}

    def pay(self, actions):
        return self.each(lambda agent: float(actions[agent]["say"]))


class Turns(AECEnv):
    """Three agents take two turns each. Move `n` pays `n` to all, with the given bookkeeping."""

    metadata = {"name": "turns"}  # noqa: RUF012
    possible_agents = ("a", "b", "c")

    def __init__(self, style):
        self.style = style

    def observation_space(self, agent):
        return spaces.Discrete(2)

    action_space = observation_space

    def observe(self, agent):
        return 0

    def reset(self, seed=None, options=None):
        self.agents, self.agent_selection, self.move = list(self.possible_agents), "a", 0
        self.rewards, self._cumulative_rewards, self.terminations, self.truncations = (
            dict.fromkeys(self.agents, 0) for _ in range(4)
        )
        self.infos = {agent: {} for agent in self.agents}

    def step(self, action):
        if self.terminations[self.agent_selection]:
            return self._was_dead_step(action)
        self.move += 1
        if self.style != "never_zeroed":
            self._cumulative_rewards[self.agent_selection] = 0
        self.rewards = dict.fromkeys(self.agents, self.move)
        if self.style != "never_accumulated":
            self._accumulate_rewards()
        if self.style == "cleared":
            self._clear_rewards()
        self.terminations = dict.fromkeys(self.agents, self.move == 6)
        self.agent_selection = self.agents[self.move % 3]
        return None

    def close(self):
        pass
