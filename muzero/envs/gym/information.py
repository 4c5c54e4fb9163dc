"""Measures whether a Gymnasium or PettingZoo game has chance or hidden information.

Positions need not repeat, because the test makes its own pairs: it plays a random game again, with
one random draw or one move changed. If a player then decides on equal observations in both games,
and the games still turn out differently, something was hidden from that player.
"""

from collections import defaultdict
from collections.abc import Callable
from contextlib import closing
from dataclasses import replace
from itertools import islice

import numpy as np

from muzero.config.environments import GymConfig
from muzero.envs.game import Information
from muzero.envs.global_generators import global_generators_restored
from muzero.envs.gym.declaration import declaring_layers
from muzero.envs.gym.pettingzoo import AECAdapter
from muzero.envs.gym.players import once_per_game
from muzero.envs.gym.scripted_draws import Change, Drawn
from muzero.envs.gym.simulator import FirstOfBatch
from muzero.envs.gym.twins import MAX_GAMES, Played, Script, TwinPlayer, View
from muzero.envs.task.description import DECLARED, declared_properties, merged_declarations

START_TRIALS, START_STEPS = 160, 3_000
DRAW_TRIALS, DRAW_STEPS = 64, 1_500
MOVE_TRIALS, MOVE_STEPS = 24, 400
"""Limits of the twins with another draw in `reset`, another draw in a step, and another move."""
NUM_SEEDS = 16
"""Seeds that are tried for each game, to find an equal start."""
NUM_DISAGREEMENTS = 14
"""Equal distributions give this many samples that all differ in one direction once in 16,000."""
SAMPLES_PER_DISAGREEMENT = 12
"""Rarer differences between two distributions are not pursued."""
ROUNDING = 1e-4

_FORESEEN = "its random events are fixed in advance, so that copies foresee them"
_UNVERIFIED = (
    "its random start may hide something, which cannot be tested, since not all of its random "
    "numbers come from self.np_random or np.random.default_rng"
)


def measure_information(config: GymConfig) -> Information:
    """Returns what twin games show, unless `metadata["muzero"]` declares otherwise.

    `config.num_players` must be set. An environment that fails the test counts as hiding something.

    Raises:
        ValueError: The environment cannot be created, or its declaration is invalid.
    """
    with global_generators_restored(), closing(TwinPlayer(config)) as player:
        owners = declaring_layers(player.env)
        declared = declared_properties(config.name, merged_declarations(config.name, owners))
        inner = player.env.unwrapped
        if isinstance(inner, FirstOfBatch):  # nothing copies or shows it, and it may be large
            return Information(has_chance=declared.get("has_chance", False))
        test = _Test(player, config.num_players)
        name = "information", config.num_players, config.action_repeat or 1
        found = once_per_game(config, owners[-1], test.run, *name)

    # Seats suit any PettingZoo game, so they are the safe choice without evidence.
    if found.hidden == _UNVERIFIED and isinstance(inner, AECAdapter):
        remedy = 'if it does not, declare metadata["muzero"] = {"has_hidden_information": False}'
        found = replace(found, private=f"{_UNVERIFIED}; {remedy}")
    if (is_hidden := declared.get("has_hidden_information")) is False:
        found = replace(found, hidden=None, private=None)
    elif is_hidden and not found.hidden:
        found = replace(found, hidden=f"that is {DECLARED}")
    return replace(found, has_chance=declared.get("has_chance", found.has_chance))


class _Test:
    """Collects the fields of an `Information`."""

    def __init__(self, player: TwinPlayer, num_players: int) -> None:
        self._player = player
        self._num_players = num_players
        self._rng = np.random.default_rng(0)
        self._games: list[Played] = []
        self.has_chance = False
        self.has_random_start = False
        self.hidden: str | None = None
        self.private: str | None = None

    def run(self) -> Information:
        try:
            self._measure()
        except ValueError as error:
            self.hidden = f"the test for hidden information failed ({error})"
        return Information(self.has_chance, self.has_random_start, self.hidden, self.private)

    def _measure(self) -> None:
        games = self._games = self._player.random_games(self._rng)
        self.has_random_start = any(game.views[0].drawn for game in games)

        # Twins mean nothing if the same script gives different games.
        if not self._is_reproducible():
            return
        self._vary_later_draws()
        self._repeat(lambda: self._vary_draw(self._starts()), START_TRIALS, START_STEPS)
        if self.has_chance:
            self._repeat(lambda: self._vary_draw(self._steps()), DRAW_TRIALS, DRAW_STEPS)
        if self._num_players == 2:
            self._repeat(self._vary_move, MOVE_TRIALS, MOVE_STEPS)

    def _repeat(self, trial: Callable[[], None], max_trials: int, max_steps: int) -> None:
        first_step = self._player.num_steps
        for _ in range(max_trials):
            is_settled = self.private or (self.hidden and self._num_players == 1)
            if is_settled or self._player.num_steps - first_step >= max_steps:
                return
            trial()

    def _first_difference(self, game: Played, script: Script) -> int | None:
        twins = enumerate(zip(game.views, self._player.play(script, game.views), strict=False))
        return next((time for time, (own, twin) in twins if not own.equals(twin)), None)

    def _note_chance(self, game: Played, time: int) -> None:
        """Records that the step at `time` can have another outcome."""
        if not self.has_chance and self._player.copies_foresee(game, time):
            self.hidden = self.hidden or _FORESEEN
        self.has_chance = True

    def _is_reproducible(self) -> bool:
        """Examines the randomness that has no script: that of the seed, and that of the system."""
        is_reproducible = True
        is_verified = False
        for game in self._games:
            for seed in range(MAX_GAMES, MAX_GAMES + NUM_SEEDS):
                time = self._first_difference(game, replace(game.script, seed=seed))
                if time != 0:
                    break
                self.has_random_start = True
            is_verified |= time != 0
            if time is not None and self._first_difference(game, game.script) is not None:
                is_reproducible = False
            if time and game.views[time].drawn:
                self._compare(game, replace(game.script, seed=seed), 0, "reset")
            elif time:
                self._note_chance(game, time)
        if not is_verified or (self.has_random_start and not is_reproducible):
            self.hidden = self.hidden or _UNVERIFIED
            self.has_chance = self.has_chance or self._player.copies_have_chance(self._rng)
        return is_reproducible

    def _vary_later_draws(self) -> None:
        """Looks for chance by changing all the numbers that steps draw."""
        for key, game in enumerate(self._games * 2, MAX_GAMES):
            if self.has_chance or not any(view.drawn for view in game.views[1:]):
                continue
            if time := self._first_difference(game, replace(game.script, fork=(1, key))):
                self._note_chance(game, time)

    def _starts(self) -> list[tuple[Played, int]]:
        return [(game, 0) for game in self._games if game.views[0].drawn]

    def _steps(self) -> list[tuple[Played, int]]:
        """Returns the steps of a random kind, so that one deal is tested as often as all dice."""
        kinds: dict[Drawn, list[tuple[Played, int]]] = defaultdict(list)
        for game in self._games:
            for time, view in islice(enumerate(game.views), 1, None):
                if view.drawn:
                    kinds[_roughly(view.drawn)].append((game, time))
        return list(kinds.values())[self._rng.integers(len(kinds))] if kinds else []

    def _pick(self, calls: list[tuple[Played, int]]) -> tuple[Played, int]:
        """Prefers early calls, which take fewer steps to reach."""
        weights = 1.0 / np.array([time + 1 for _, time in calls])
        return calls[self._rng.choice(len(calls), p=weights / weights.sum())]

    def _vary_draw(self, calls: list[tuple[Played, int]]) -> None:
        if not calls:
            return
        game, time = self._pick(calls)
        drawn = game.views[time].drawn
        generator, num_words = drawn[self._rng.integers(len(drawn))]
        word, value = self._rng.integers([num_words, 2**32]).tolist()
        script = replace(game.script, change=(time, Change(generator, word, value)))
        self._compare(game, script, time, "a step" if time else "reset")

    def _vary_move(self) -> None:
        game, time = self._pick([(x, t) for x in self._games for t in range(1, len(x.views))])
        before = game.views[time - 1]
        actions = list(game.script.actions)
        actions[time - 1] = self._player.random_action(before.legal, self._rng)
        if not np.array_equal(actions[time - 1], game.script.actions[time - 1]):
            self._compare(game, replace(game.script, actions=tuple(actions)), time, None)

    def _compare(self, game: Played, script: Script, start: int, call: str | None) -> None:
        """Follows a twin that differs from `start` on: in a draw of `call`, or else in the move."""
        informed = set() if call else {game.views[start - 1].player}
        is_blind = False  # whether a player has decided without seeing a difference
        is_unequal = False  # whether the other player saw one, and still does
        twins = enumerate(zip(game.views, self._player.play(script, game.views), strict=False))
        for time, (own, twin) in islice(twins, start, None):
            if own.equals(twin):
                # What passes through one player's view and is gone is not that player's secret.
                if is_blind:
                    informed.discard(own.player)
                if own.player not in informed:
                    is_blind, is_unequal = True, bool(informed)
                continue

            if _is_rounding(own, twin):  # a chaotic system would amplify it
                return
            if is_unequal or (is_blind and not self.hidden):
                if self._is_decided_earlier(game, script, time, twin):
                    self._note_secret(call, is_private=is_unequal)
                return
            informed.add(own.player)
            if own.public != twin.public or len(informed) == self._num_players:
                return

    def _note_secret(self, call: str | None, *, is_private: bool) -> None:
        if is_private:
            secret = "the random draws" if call else "the moves"
            self.private = f"a player does not see {secret} that the other one sees"
        self.has_chance |= call is not None
        cause = f"a random draw of {call}" if call else "a move"
        unseen = f"{cause} affects the game, although the player to move has not seen it"
        self.hidden = self.private or self.hidden or unseen

    def _is_decided_earlier(self, game: Played, script: Script, time: int, twin: View) -> bool:
        """Returns whether the twins' step at `time` has different distributions of outcomes.

        If it draws, equal distributions can give different outcomes: a step that shuffles a deck
        before it takes a card does not depend on the earlier order. This is McNemar's test for each
        entry that differed, of being nearer to its value in `game` than to that in `twin`.
        """
        own = game.views[time]
        if not (own.drawn or twin.drawn):
            return True
        middle = (own.numbers() + twin.numbers()) / 2
        direction = np.sign(own.numbers() - middle)
        is_open = direction != 0
        counts = np.zeros(len(middle), np.int64)

        for sample in range(1, NUM_DISAGREEMENTS * SAMPLES_PER_DISAGREEMENT):
            fork = time, int(self._rng.integers(2**31))
            sides = []
            for each in (game.script, script):
                if (
                    view := self._player.view_at(replace(each, fork=fork), game.views, time)
                ) is None:
                    return False
                sides.append(direction * (view.numbers() - middle) > 0)
            counts += sides[0] & ~sides[1]
            is_open &= sides[0] | ~sides[1]
            best = counts[is_open].max(initial=-1)
            if best >= NUM_DISAGREEMENTS:
                return True
            if best < sample // SAMPLES_PER_DISAGREEMENT:
                break
        return False


def _roughly(drawn: Drawn) -> Drawn:
    """Replaces the counts by their bit lengths, since rejection sampling varies them a little."""
    return tuple((generator, count.bit_length()) for generator, count in drawn)


def _is_rounding(own: View, twin: View) -> bool:
    return np.allclose(own.numbers(), twin.numbers(), rtol=0.0, atol=ROUNDING)
