"""Plays twin games, which have the same moves and random numbers except for one difference."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import count
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.config.environments import GymConfig
from muzero.envs.base import BoolArray
from muzero.envs.gym.adapter import Info, Row, make_row
from muzero.envs.gym.copies import Copier, make_copier
from muzero.envs.gym.frames import MASK
from muzero.envs.gym.scripted_draws import Change, Drawn, ScriptedDraws
from muzero.envs.probe_progress import count_moves

MAX_GAMES = 8
MAX_MOVES = 300
"""Of one random game. No further game starts once all together have that many."""
MAX_COPIES = 256
"""Enough to see an event with a probability of 2 % again."""


class View(NamedTuple):
    """What the player to move sees after a call of `reset` or `step`."""

    player: int
    reward: float
    is_over: bool
    legal: BoolArray
    frame: npt.NDArray[Any]
    """Both are zero at the end, where nobody decides."""
    drawn: Drawn = ()

    @property
    def public(self) -> tuple[int, float, bool]:
        """What every player knows."""
        return self.player, self.reward, self.is_over

    def numbers(self) -> npt.NDArray[np.float64]:
        """Returns everything that the player sees, as one vector."""
        return np.concatenate([self.public, self.legal, self.frame.ravel()], dtype=np.float64)

    def equals(self, other: "View") -> bool:
        """Returns whether the player sees the same in both."""
        return (
            self.public == other.public
            and self.legal.tobytes() == other.legal.tobytes()
            and self.frame.tobytes() == other.frame.tobytes()
        )


@dataclass(frozen=True)
class Script:
    """Determines a game. Time 0 is its `reset`, and time `t` the step of `actions[t - 1]`."""

    key: int
    """Selects the numbers of the scripted generators."""
    seed: int
    """Is passed to `reset`, and matters only if the game has other sources of randomness."""
    actions: tuple[Any, ...] = ()
    change: tuple[int, Change] | None = None
    """A time, and the word that is replaced then."""
    fork: tuple[int, int] | None = None
    """A time after 0, and the key of the numbers from then on."""

    def change_at(self, time: int) -> Change | None:
        """Returns the `change` if it is due."""
        return self.change[1] if self.change and self.change[0] == time else None


class Played(NamedTuple):
    """A game, with the view at each time."""

    script: Script
    views: list[View]


class TwinPlayer:
    """Plays scripts in one environment, and counts its steps. Raises ValueError if that fails."""

    def __init__(self, config: GymConfig) -> None:
        # The previous action would show a player what the other has done.
        self._config = replace(config, max_restarts=0, previous_action=False)
        self._row = make_row(self._config, 1)
        self._draws = ScriptedDraws(self._row.env)
        self._everything = np.ones(self._row.num_actions, np.bool_)
        self.env = self._row.env
        self.num_steps = 0

    def close(self) -> None:
        """Restores the generators and closes the environment."""
        self._draws.close()
        self._row.close()

    def random_action(self, legal: BoolArray, rng: np.random.Generator) -> Any:
        """Samples a legal action."""
        return self._row.actions.form.random_move(legal, rng)

    def random_games(self, rng: np.random.Generator) -> list[Played]:
        """Plays the games of which twins are made. Their keys and seeds are below `MAX_GAMES`."""
        # The environment may import modules and create generators on its first use.
        _, info = self._row.reset(seed=0)
        self._row.step(self.random_action(info.get(MASK, self._everything), rng))

        games: list[Played] = []
        while len(games) < MAX_GAMES and self.num_steps < MAX_MOVES:
            games.append(self._random_game(len(games), rng))
        steps = [view for game in games for view in game.views[1:]]
        self._draws.stepping = {index for view in steps for index, _ in view.drawn}
        return games

    def _random_game(self, key: int, rng: np.random.Generator) -> Played:
        script = Script(key, seed=key)
        views = [self._reset(script)]
        actions: list[Any] = []
        while not views[-1].is_over and len(actions) < MAX_MOVES:
            actions.append(self.random_action(views[-1].legal, rng))
            views.append(self._scripted_step(script, len(actions), actions[-1]))
        return Played(replace(script, actions=tuple(actions)), views)

    def play(self, script: Script, masks: list[View]) -> Iterator[View]:
        """Yields the views of a script until it ends or a move is illegal.

        Args:
            masks: The views of a game in which the moves are legal. Vector actions are played only
                under the same masks.
        """
        view = self._reset(script)
        yield view
        for time, action, known in zip(count(1), script.actions, masks, strict=False):
            is_legal = view.legal[action] if np.ndim(action) == 0 else view.legal == known.legal
            if view.is_over or not np.all(is_legal):
                return
            view = self._scripted_step(script, time, action)
            yield view

    def view_at(self, script: Script, masks: list[View], time: int) -> View | None:
        """Plays a script up to `time`. Returns None if it ends before."""
        views = list(self.play(replace(script, actions=script.actions[:time]), masks))
        return views[time] if len(views) > time else None

    def copies_foresee(self, game: Played, time: int) -> bool:
        """Returns whether all copies of the position before `time` have the same outcome."""
        self.view_at(game.script, game.views, time - 1)
        return self._copies_differ(game.script.actions[time - 1], MAX_COPIES) is False

    def copies_have_chance(self, rng: np.random.Generator) -> bool:
        """Returns whether copies differ in a move of a random game. It needs no script."""
        view = self._reset(Script(0, seed=0))
        for _ in range(MAX_MOVES):
            action = self.random_action(view.legal, rng)
            if (differ := self._copies_differ(action, 3)) is not False:
                return bool(differ)
            if (view := self._step(self._row, action)).is_over:
                break
        return False

    def _copies_differ(self, action: Any, num_copies: int) -> bool | None:
        """Plays `action` in copies of the current position. Returns None if there can be none."""
        try:
            copier, scratch = self._copying
            snapshot = copier.capture(self._row.env)
            first = None
            for key in range(num_copies):
                scratch.attach(copier.restore(snapshot, key))
                view = self._step(scratch, action)
                first = first or view
                if not view.equals(first):
                    return True
        except Exception:  # copying runs the user's code
            return None
        return False

    @cached_property
    def _copying(self) -> tuple[Copier, Row]:
        scratch = make_row(self._config, 1)
        return make_copier(scratch.env), scratch

    def _reset(self, script: Script) -> View:
        with self._draws.seeding(script.key, script.change_at(0)):
            frame, info = self._row.reset(seed=script.seed)
        return self._view(frame, 0.0, False, info)._replace(drawn=self._draws.drawn())

    def _scripted_step(self, script: Script, time: int, action: Any) -> View:
        key = script.fork[1] if script.fork and script.fork[0] <= time else script.key
        self._draws.before_step(key, time, script.change_at(time))
        return self._step(self._row, action)._replace(drawn=self._draws.drawn())

    def _step(self, row: Row, action: Any) -> View:
        frame, reward, terminated, truncated, info = row.step(action)
        return self._view(frame, reward, terminated or truncated, info)

    def _view(self, frame: npt.NDArray[Any], reward: float, is_over: bool, info: Info) -> View:
        self.num_steps += 1
        count_moves("for chance and hidden information")
        if is_over:
            return View(0, reward, True, ~self._everything, np.zeros_like(frame))
        legal = info.get(MASK, self._everything)
        return View(info.get("to_play", 0), reward, False, legal.copy(), frame.copy())
