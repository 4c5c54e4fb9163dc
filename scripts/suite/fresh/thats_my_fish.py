"""Hey, That's My Fish!, by Günter Cornett and Alvydas Jakeliunas, for two players."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

# Rows of seven and eight hexagons alternate. Neighbours within a row are two columns apart.
FLOES = [(row, column) for row in range(8) for column in range(1 - row % 2, 15, 2)]
COUNT = len(FLOES)
PENGUINS = 4


def rays_from(row: int, column: int) -> list[list[int]]:
    """Returns the floes along each of the six straight lines, nearest first."""
    rays = []
    for down, right in ((0, 2), (1, 1), (1, -1), (0, -2), (-1, -1), (-1, 1)):
        line = [(row + distance * down, column + distance * right) for distance in range(1, 8)]
        rays.append([FLOES.index(floe) for floe in line if floe in FLOES])
    return rays


RAYS = [rays_from(*floe) for floe in FLOES]


class ThatsMyFish(gymnasium.Env):
    """Penguins slide over hexagonal ice floes and collect the floe that they leave.

    Each player first places four penguins on floes with one fish. A player who cannot move
    collects the floes under their penguins and retires. Most fish win, and floes break a tie.

    An action is `60 * origin + destination`. A placement names the same floe twice.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Dict(
            {
                "fish": spaces.MultiDiscrete([4] * COUNT),
                "penguins": spaces.MultiBinary((2, COUNT)),
                "fish_collected": spaces.Box(0, 100, (2,), np.int64),
                "floes_collected": spaces.Box(0, COUNT, (2,), np.int64),
                "turn": spaces.Discrete(2),
            }
        )
        self.action_space = spaces.Discrete(COUNT * COUNT)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[dict[str, Any], dict[str, Any]]:
        """Lays out the floes face up in a random order."""
        super().reset(seed=seed)
        self.fish: list[int] = self.np_random.permutation([1] * 30 + [2] * 20 + [3] * 10).tolist()
        self.penguins: list[list[int]] = [[], []]
        self.catches: list[list[int]] = [[], []]
        self.unplaced = 2 * PENGUINS
        self.turn = 0
        return self._report(self._options(0))

    def step(self, action: int) -> tuple[dict[str, Any], float, bool, bool, dict[str, Any]]:
        """Places or moves a penguin."""
        mover = self.turn
        origin, destination = divmod(int(action), COUNT)
        if self.unplaced:
            self.unplaced -= 1
        else:
            self._collect(mover, origin)
        self.penguins[mover].append(destination)

        for player in (1 - mover, mover):
            if actions := self._options(player):
                self.turn = player
                break
            for floe in self.penguins[player].copy():
                self._collect(player, floe)

        observation, info = self._report(actions)
        if actions:
            return observation, 0.0, False, False, info
        own, other = ((sum(self.catches[p]), len(self.catches[p])) for p in (mover, 1 - mover))
        return observation, float((own > other) - (own < other)), True, False, info

    def _collect(self, player: int, floe: int) -> None:
        self.penguins[player].remove(floe)
        self.catches[player].append(self.fish[floe])
        self.fish[floe] = 0

    def _options(self, player: int) -> list[int]:
        taken = {*self.penguins[0], *self.penguins[1]}
        if self.unplaced:
            floes = [floe for floe in range(COUNT) if self.fish[floe] == 1 and floe not in taken]
            return [floe * COUNT + floe for floe in floes]

        actions = []
        for origin in self.penguins[player]:
            for ray in RAYS[origin]:
                for floe in ray:
                    if floe in taken or not self.fish[floe]:
                        break
                    actions.append(origin * COUNT + floe)
        return actions

    def _report(self, actions: list[int]) -> tuple[dict[str, Any], dict[str, Any]]:
        penguins = np.zeros((2, COUNT), np.int8)
        for player in range(2):
            penguins[player, self.penguins[player]] = 1
        observation = {
            "fish": np.array(self.fish),
            "penguins": penguins,
            "fish_collected": np.array([sum(catch) for catch in self.catches]),
            "floes_collected": np.array([len(catch) for catch in self.catches]),
            "turn": self.turn,
        }
        mask = np.zeros(COUNT * COUNT, bool)
        mask[actions] = True
        return observation, {"to_play": self.turn, "action_mask": mask}


gymnasium.register("ThatsMyFish-v0", f"{__name__}:ThatsMyFish")
