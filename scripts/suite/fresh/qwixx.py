"""Qwixx, the dice game by Steffen Benndorf, for two players."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

RED, YELLOW, GREEN, BLUE = range(4)
ROLLER_WHITE, OTHER_WHITE, ROLLER_COLOUR = range(3)
LAST_BOX = 10
SKIP = 0


def cross_action(colour: int, number: int) -> int:
    """Returns the action that crosses out a number from 2 to 12."""
    return 1 + colour * 11 + number - 2


def box_of(colour: int, number: int) -> int:
    """Returns a number's position from the left. Green and blue count down."""
    return number - 2 if colour in (RED, YELLOW) else 12 - number


class Qwixx(gymnasium.Env):
    """Players cross out numbers from left to right in four coloured rows.

    Both may use the sum of the white dice. At a table they decide simultaneously, and here the
    roller decides first. The roller may then use a white die plus a coloured one, and takes a
    penalty for crossing out nothing. The last box requires five crosses and locks the row. Two
    locked rows or a fourth penalty end the game.
    """

    def __init__(self) -> None:
        self.action_space = spaces.Discrete(1 + 4 * 11)
        self.observation_space = spaces.Dict(
            {
                "sheets": spaces.MultiBinary((2, 4, 11)),
                "penalties": spaces.MultiDiscrete([5, 5]),
                "locked": spaces.MultiBinary(4),
                "dice": spaces.Box(1, 6, (6,), np.int64),
                "roller": spaces.Discrete(2),
                "phase": spaces.Discrete(3),
                "has_crossed": spaces.Discrete(2),
            }
        )

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[dict[str, Any], dict[str, Any]]:
        """Starts with empty sheets and a random first roller."""
        super().reset(seed=seed)
        self.sheets = np.zeros((2, 4, 11), np.int8)
        self.penalties = [0, 0]
        self.locked = np.zeros(4, np.int8)
        self.begin_turn(int(self.np_random.integers(2)))
        return self.get_obs(), self.get_info()

    def begin_turn(self, roller: int) -> None:
        """Rolls the two white dice and the four coloured ones."""
        self.roller = roller
        self.dice = self.np_random.integers(1, 7, 6).tolist()
        self.phase = ROLLER_WHITE
        self.has_crossed = False

    @property
    def player(self) -> int:
        """The player who decides next."""
        return 1 - self.roller if self.phase == OTHER_WHITE else self.roller

    def step(self, action: int) -> tuple[dict[str, Any], float, bool, bool, dict[str, Any]]:
        """Crosses out a number or skips the opportunity."""
        player = self.player
        if action != SKIP:
            colour, offset = divmod(int(action) - 1, 11)
            self.sheets[player, colour, box_of(colour, offset + 2)] = 1
            self.has_crossed |= player == self.roller

        # Locks wait for both decisions, since both players may lock a row with the same roll.
        if self.phase != ROLLER_WHITE:
            self.locked = self.sheets[:, :, LAST_BOX].max(axis=0)
        if self.phase == ROLLER_COLOUR and not self.has_crossed:
            self.penalties[player] += 1

        if self.locked.sum() >= 2 or max(self.penalties) == 4:
            reward = float(np.sign(self.score(player) - self.score(1 - player)))
            return self.get_obs(), reward, True, False, self.get_info()

        if self.phase == ROLLER_COLOUR:
            self.begin_turn(1 - self.roller)
        else:
            self.phase += 1
        return self.get_obs(), 0.0, False, False, self.get_info()

    def score(self, player: int) -> int:
        """Returns a player's points. A lock counts as an extra cross."""
        crosses = self.sheets[player].sum(axis=1) + self.sheets[player, :, LAST_BOX]
        return int((crosses * (crosses + 1) // 2).sum()) - 5 * self.penalties[player]

    def get_obs(self) -> dict[str, Any]:
        """Returns everything on the table."""
        return {
            "sheets": self.sheets.copy(),
            "penalties": np.array(self.penalties),
            "locked": self.locked.copy(),
            "dice": np.array(self.dice),
            "roller": self.roller,
            "phase": self.phase,
            "has_crossed": int(self.has_crossed),
        }

    def get_info(self) -> dict[str, Any]:
        """Returns the player who decides and the numbers that they may cross out."""
        mask = np.zeros(1 + 4 * 11, np.int8)
        mask[SKIP] = 1
        whites = self.dice[:2]
        for colour, boxes in enumerate(self.sheets[self.player].tolist()):
            if self.locked[colour]:
                continue
            if self.phase == ROLLER_COLOUR:
                numbers = [white + self.dice[2 + colour] for white in whites]
            else:
                numbers = [sum(whites)]
            for number in numbers:
                box = box_of(colour, number)
                if not any(boxes[box:]) and (box < LAST_BOX or sum(boxes) >= 5):
                    mask[cross_action(colour, number)] = 1
        return {"to_play": self.player, "action_mask": mask}


gymnasium.register("Qwixx-v0", f"{__name__}:Qwixx")
