"""Kingdomino, by Bruno Cathala, for two players with kingdoms of 5x5 squares."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

type Cell = tuple[int, int]
type Square = tuple[int, int]  # The terrain and the number of crowns.
type Kingdom = dict[Cell, Square]

# Nothing, wheat, forest, lake, grassland, swamp, mine and castle.
TERRAINS = ".WFLGSMC"
CASTLE = TERRAINS.index("C")
# The 48 dominoes in the order of their numbers.
CATALOGUE = """
    W0W0 W0W0 F0F0 F0F0 F0F0 F0F0 L0L0 L0L0 L0L0 G0G0 G0G0 S0S0
    W0F0 W0L0 W0G0 W0S0 F0L0 F0G0 W1F0 W1L0 W1G0 W1S0 W1M0 F1W0
    F1W0 F1W0 F1W0 F1L0 F1G0 L1W0 L1W0 L1F0 L1F0 L1F0 L1F0 W0G1
    L0G1 W0S1 G0S1 M1W0 W0G2 L0G2 W0S2 G0S2 M2W0 S0M2 S0M2 W0M3
"""
DOMINOES = [
    ((TERRAINS.index(code[0]), int(code[1])), (TERRAINS.index(code[2]), int(code[3])))
    for code in CATALOGUE.split()
]
ORIENTATIONS = ((0, 1), (1, 0), (0, -1), (-1, 0))
OPENING_ORDER = (0, 1, 1, 0)
DOMINOES_IN_PLAY = 24
FIRST_PLACEMENT = 4
DISCARD = FIRST_PLACEMENT + 9 * 9 * 4


def neighbours(cell: Cell) -> list[Cell]:
    """Returns the four adjacent cells, in the order of the orientations."""
    return [(cell[0] + dy, cell[1] + dx) for dy, dx in ORIENTATIONS]


def placement_action(cell: Cell, orientation: int) -> int:
    """Returns the action that puts a domino's first half on a cell."""
    return FIRST_PLACEMENT + (cell[0] * 9 + cell[1]) * 4 + orientation


def placements(kingdom: Kingdom, domino: int) -> list[int]:
    """Returns the placements that fit in 5x5 squares and touch the castle or a matching terrain."""
    ys, xs = zip(*kingdom, strict=True)
    free = {
        (y, x) for y in range(max(ys) - 4, min(ys) + 5) for x in range(max(xs) - 4, min(xs) + 5)
    }
    free -= kingdom.keys()

    actions = []
    for cell, (terrain, _) in kingdom.items():
        for half, (wanted, _) in enumerate(DOMINOES[domino]):
            if terrain not in (wanted, CASTLE):
                continue
            for touching in free.intersection(neighbours(cell)):
                for orientation, other in enumerate(neighbours(touching)):
                    if other in free and half == 0:
                        actions.append(placement_action(touching, orientation))
                    elif other in free:
                        actions.append(placement_action(other, (orientation + 2) % 4))
    return actions


def standing(kingdom: Kingdom) -> tuple[int, int, int]:
    """Returns the points, followed by the tie-breakers: the largest territory and the crowns."""
    points = 0
    largest = 0
    unseen = set(kingdom)
    while unseen:
        territory = [unseen.pop()]
        for cell in territory:
            for other in neighbours(cell):
                if other in unseen and kingdom[other][0] == kingdom[cell][0]:
                    unseen.remove(other)
                    territory.append(other)
        points += len(territory) * sum(kingdom[cell][1] for cell in territory)
        largest = max(largest, len(territory))
    return points, largest, sum(crowns for _, crowns in kingdom.values())


class Kingdomino(gymnasium.Env):
    """Each turn places the domino under a king, and then claims one from the next line of four.

    Both players have two kings, which move in the order of their dominoes' numbers. A domino
    that fits nowhere is discarded. Each territory scores its size times its crowns.

    Actions 0 to 3 claim a domino, and the others place or discard one. Kingdoms are shown on 9x9
    grids around their castles, the mover's first. Each domino of a line is shown as its two
    squares and its king (0 for none, 1 for the mover's and 2 for the opponent's).
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Dict(
            terrain=spaces.Box(0, CASTLE, (2, 9, 9), np.int8),
            crowns=spaces.Box(0, 3, (2, 9, 9), np.int8),
            current_line=spaces.Box(0, 6, (4, 5), np.int8),
            next_line=spaces.Box(0, 6, (4, 5), np.int8),
            unseen=spaces.MultiBinary(len(DOMINOES)),
            is_placing=spaces.Discrete(2),
        )
        self.action_space = spaces.Discrete(DISCARD + 1)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[dict[str, Any], dict[str, Any]]:
        """Places the castles and reveals the first line."""
        super().reset(seed=seed)
        self.kingdoms: list[Kingdom] = [{(4, 4): (CASTLE, 0)} for _ in range(2)]
        self.box = list(range(len(DOMINOES)))
        # The dominoes that remain to be placed in this round, each with its owner.
        self.queue: list[tuple[int, int]] = []
        self.is_placing = False
        self.player = OPENING_ORDER[0]
        self.reveal_line()
        return self.look()

    def reveal_line(self) -> None:
        """Samples the next four dominoes, unless all 24 have been revealed."""
        self.offer: list[int] = []
        self.claims: dict[int, int] = {}
        if len(DOMINOES) - len(self.box) < DOMINOES_IN_PLAY:
            self.offer = sorted(self.np_random.choice(self.box, 4, replace=False).tolist())
            self.box = [domino for domino in self.box if domino not in self.offer]

    def step(self, action: int) -> tuple[dict[str, Any], float, bool, bool, dict[str, Any]]:
        """Claims, places or discards a domino."""
        mover = self.player
        if self.is_placing:
            domino, _ = self.queue.pop(0)
            if action != DISCARD:
                index, orientation = divmod(int(action) - FIRST_PLACEMENT, 4)
                cell = divmod(index, 9)
                halves = (cell, neighbours(cell)[orientation])
                self.kingdoms[mover].update(zip(halves, DOMINOES[domino], strict=True))
        else:
            self.claims[self.offer[action]] = mover
            if len(self.claims) == 4:
                self.queue = sorted(self.claims.items())
                self.reveal_line()

        reward = 0.0
        is_over = not self.queue and not self.offer
        if is_over:
            self.is_placing = False
            own = standing(self.kingdoms[mover])
            other = standing(self.kingdoms[1 - mover])
            reward = 0.0 if own == other else 1.0 if own > other else -1.0
        elif self.is_placing and self.offer:
            self.is_placing = False
        elif self.queue:
            self.is_placing = True
            self.player = self.queue[0][1]
        else:
            self.player = OPENING_ORDER[len(self.claims)]
        observation, info = self.look()
        return observation, reward, is_over, False, info

    def describe_line(self, line: list[int], kings: dict[int, int]) -> np.ndarray:
        """Returns the squares and kings of up to four dominoes, padded with zeros."""
        table = np.zeros((4, 5), np.int8)
        for index, domino in enumerate(line):
            king = 0 if domino not in kings else 1 if kings[domino] == self.player else 2
            table[index] = (*DOMINOES[domino][0], *DOMINOES[domino][1], king)
        return table

    def look(self) -> tuple[dict[str, Any], dict[str, Any]]:
        """Returns the observation and the info for the player to move."""
        terrain = np.zeros((2, 9, 9), np.int8)
        crowns = np.zeros((2, 9, 9), np.int8)
        for seat, player in enumerate((self.player, 1 - self.player)):
            for (y, x), square in self.kingdoms[player].items():
                terrain[seat, y, x], crowns[seat, y, x] = square
        unseen = np.zeros(len(DOMINOES), np.int8)
        unseen[self.box] = 1
        kings = dict(self.queue)
        observation = {
            "terrain": terrain,
            "crowns": crowns,
            "current_line": self.describe_line(list(kings), kings),
            "next_line": self.describe_line(self.offer, self.claims),
            "unseen": unseen,
            "is_placing": int(self.is_placing),
        }

        mask = np.zeros(DISCARD + 1, bool)
        if self.is_placing:
            mask[placements(self.kingdoms[self.player], self.queue[0][0]) or [DISCARD]] = True
        else:
            mask[: len(self.offer)] = [domino not in self.claims for domino in self.offer]
        return observation, {"to_play": self.player, "action_mask": mask}


gymnasium.register("Kingdomino-v0", f"{__name__}:Kingdomino")
