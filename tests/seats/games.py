"""Small PettingZoo games with seats, and runs of them."""

import numpy as np
from gymnasium import spaces
from pettingzoo import ParallelEnv
from pettingzoo.utils import parallel_to_aec

import muzero

QUIET = ("logger.progress=none", "logger.tensorboard=false", "runtime.overlap=false")
KUHN = ("env=open_spiel", "env.game=kuhn_poker")


def smoke(folder, *settings, **options):
    """Trains for a few steps, with the settings that the command would choose."""
    return muzero.train("debug=smoke", *QUIET, f"run_dir={folder}", *settings, **options)


class Leavers(ParallelEnv):
    """Each agent gets 1 for naming the card that only it sees, and 10 times its seat every round.

    `b` leaves after one round, and the others are truncated after three. `c` has its own spaces.
    """

    metadata = {"name": "leavers", "render_modes": []}  # noqa: RUF012
    possible_agents = ("a", "b", "c")
    render_mode = None

    def observation_space(self, agent):
        return spaces.Discrete(3 if agent == "c" else 2)

    def action_space(self, agent):
        return spaces.Discrete(3, start=5) if agent == "c" else spaces.Discrete(2)

    def reset(self, seed=None, options=None):
        self.agents, self.round = list(self.possible_agents), 0
        self.rng = np.random.default_rng(seed)
        return self._deal(), {agent: {} for agent in self.agents}

    def step(self, actions):
        self.round += 1
        rewards = {
            agent: 10.0 * self.possible_agents.index(agent)
            + (action - self.action_space(agent).start == self.cards[agent])
            for agent, action in actions.items()
        }
        terminated = {agent: agent == "b" for agent in self.agents}
        truncated = dict.fromkeys(self.agents, self.round == 3)
        observations, infos = self._deal(), {agent: {} for agent in self.agents}
        self.agents = [each for each in self.agents if not (terminated[each] or truncated[each])]
        return observations, rewards, terminated, truncated, infos

    def _deal(self):
        self.cards = {a: int(self.rng.integers(self.observation_space(a).n)) for a in self.agents}
        return dict(self.cards)


def leavers_in_turn():
    return parallel_to_aec(Leavers())
