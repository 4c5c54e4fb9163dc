"""Martian Dice, a push-your-luck game by Scott Almes. A tie is a draw."""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

RAY, HUMAN, COW, CHICKEN, TANK = range(5)
FACE_PROBABILITIES = (2 / 6, 1 / 6, 1 / 6, 1 / 6, 1 / 6)
NUM_DICE = 13
GOAL = 25


class MartianDice(gymnasium.Env[Any, Any]):
    """Each roll sets its tanks aside, and the player keeps all dice of one other face.

    Actions 0 to 3 keep a face and roll the rest, and 4 to 7 keep a face and end the turn. Each
    kind of earthling can be kept once a turn. Earthlings score if the death rays match the tanks,
    with 3 more points for all three kinds. The round in which a player reaches 25 is the last.
    """

    def __init__(self) -> None:
        self.observation_space = spaces.Box(0.0, np.inf, (12,), np.float32)
        self.action_space = spaces.Discrete(8)

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts a new game."""
        super().reset(seed=seed)
        self.scores = [0, 0]
        self.current = 0
        self.is_over = False
        self.kept = [0] * 5
        self.roll_until_choice()
        return self.get_obs(), self.get_info()

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays one action, and returns the reward of the player who chose it."""
        mover = self.current
        stops, face = divmod(int(action), 4)
        self.kept[face] += self.rolled[face]
        if stops:
            self.end_turn()
        self.roll_until_choice()

        lead = self.scores[mover] - self.scores[1 - mover]
        reward = float(np.sign(lead)) if self.is_over else 0.0
        return self.get_obs(), reward, self.is_over, False, self.get_info()

    def roll_until_choice(self) -> None:
        """Rolls the free dice. A roll of which nothing can be kept ends the turn."""
        while not self.is_over:
            counts = self.np_random.multinomial(NUM_DICE - sum(self.kept), FACE_PROBABILITIES)
            self.kept[TANK] += int(counts[TANK])
            self.rolled: list[int] = counts[:TANK].tolist()
            if any(self.choices()):
                return
            self.end_turn()

    def choices(self) -> list[bool]:
        """Returns for each face whether it may be kept."""
        return [
            count > 0 and (face == RAY or self.kept[face] == 0)
            for face, count in enumerate(self.rolled)
        ]

    def end_turn(self) -> None:
        """Scores the kept dice and passes the turn."""
        earthlings = self.kept[HUMAN:TANK]
        if self.kept[RAY] >= self.kept[TANK]:
            self.scores[self.current] += sum(earthlings) + 3 * all(earthlings)
        self.is_over = self.current == 1 and max(self.scores) >= GOAL
        self.current = 1 - self.current
        self.kept = [0] * 5

    def get_obs(self) -> Any:
        """Returns the rolled dice, the kept dice, both scores and the player."""
        dice = [count / NUM_DICE for count in self.rolled + self.kept]
        scores = [self.scores[self.current] / GOAL, self.scores[1 - self.current] / GOAL]
        return np.array([*dice, *scores, self.current], np.float32)

    def get_info(self) -> dict[str, Any]:
        """Returns the player to move and the legal actions."""
        return {"to_play": self.current, "action_mask": np.array(self.choices() * 2)}


gymnasium.register("MartianDice-v0", f"{__name__}:MartianDice")
