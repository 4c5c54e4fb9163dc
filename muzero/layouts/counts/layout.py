"""The layout of a game whose position is a list of counts, such as the seeds in each pit.

Shapes: `T` positions, `F` counts, `E` entries of a frame without the player to move.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from math import prod
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from muzero.config.environments import GymConfig
from muzero.envs.base import BoolArray, EnvSpec, FloatArray
from muzero.envs.interface import saved_layout
from muzero.envs.symmetry import IndexArray
from muzero.envs.task.conversion import TOLERANCE, Fault, Values
from muzero.envs.task.games import value_scales
from muzero.layouts.arrays import CLEARLY_LESS, Array, aligned, arrays_of, paired
from muzero.layouts.base import GameLayout, Match, Model, Unsuitable
from muzero.layouts.registry import register_layout

if TYPE_CHECKING:
    from muzero.config.networks import NetworkConfig
    from muzero.config.schema import Config
    from muzero.envs.task.description import TaskDescription
    from muzero.envs.task.detection import Sample
    from muzero.envs.task.games import Games
    from muzero.layouts.base import Command, FaultFinder
    from muzero.network.base import MuZeroNetwork, NetworkSpec
    from muzero.network.support import Support

MAX_ENTRIES = 1_024
"""A move is predicted by dense layers, which have to learn the rules for each entry separately."""
MAX_COUNT = 1_000
REAL_STEPS = 32
"""A real or a very large number among counts is predicted in this many steps of its range."""
MAX_CATEGORIES = 16
"""A longer one-hot group is read as a number, such as a score."""
HIDDEN_SIZES = (128, 128)
MOST_UNIQUE_CHANGES = 0.15
"""It estimates how many new moves the data do not cover (Good-Turing)."""
OWN_RATE = 0.75
OTHERS_RATE = 0.5
"""An action has its own count if that many of its moves change it, and at most this many of all."""

_NO_BOARD = (
    "no board, so an array with two axes is read as counts, which learn each square separately; "
    "if it is a board, muzero-check-env says what to change"
)


@register_layout
@dataclass(frozen=True, eq=False, kw_only=True)
class Counts(GameLayout):
    """How to read a frame as integers."""

    name = "counts"
    model = Model("CountNetwork", "mlp", "flat", reads_parts=True)

    factors: npt.NDArray[np.float64]
    """`[E]` the factor that turns each entry into an integer. Consecutive groups of `E / F` of
    those add up to one count.
    """
    lowest: IndexArray
    """`[F]`. This and `highest` are what random games showed, and are not limits."""
    highest: IndexArray
    has_chance: bool = False
    """Whether chance follows a move, so that a predicted position is an afterstate."""
    soft_ends: bool = False
    """Whether the search uses the probability of the game's end. Otherwise it is rounded."""
    partners: IndexArray | None = None
    """`[F]` the count that takes the place of each when the turn passes, if any does."""
    signs: IndexArray | None = None
    """`[F]` -1 where it is then negated, and otherwise 1."""
    is_real: BoolArray | None = None
    """`[E]` the entries that have no unit, and whose predictions are therefore approximate."""
    gates_inputs: bool = False
    """Whether each action selects the counts that the transition reads, and has its own biases."""
    shares_sides: bool = False
    """Whether both players use the same weights, because each sees the counts from their side."""

    @property
    def is_one_hot(self) -> bool:
        """Whether a frame shows each count as a one-hot group."""
        return len(self.factors) > len(self.lowest)

    @property
    def is_symbolic(self) -> bool:
        """True, since the numbers are read as integers."""
        return True

    @property
    def summary(self) -> str:
        """Describes the counts for the log."""
        return f"a position is {len(self.lowest)} counts, without a board"

    @classmethod
    def why_unfit(cls, config: Config, spec: EnvSpec) -> str | None:
        """Returns a reason for OpenSpiel's planes. A Gymnasium game's arrays may hold anything."""
        is_readable = len(spec.frame_shape) == 1 or config.env.kind == "gym"
        return None if is_readable else "its observation is not one vector"

    @classmethod
    def detect(cls, sample: Sample) -> Match | str:
        """Finds the unit and the range of each count."""
        games = sample.games
        # In an array, the player to move fills a whole plane.
        frames = games.frames[:, : games.frames.shape[1] + 1 - prod(sample.spec.frame_shape[1:])]
        arrays = arrays_of(sample.config.env) if isinstance(sample.config.env, GymConfig) else []
        if (frames[:, -1] == games.players).all() and (counts := find_counts(frames, arrays)):
            counts = _with_handover(replace(counts, soft_ends=True, gates_inputs=True), games)
            properties: dict[str, Any] = {"unique_changes": _unique_changes(counts, games)}
            if aligned(arrays, 0) is not None and not sample.is_named:
                properties["fallbacks"] = (_NO_BOARD,)
            return Match(counts, properties)
        return f"its observation is not at most {MAX_ENTRIES:,} counts"

    def why_not_chosen(self, config: Config, task: TaskDescription) -> str | None:
        """Prefers a plain MLP with the rules, and a latent model if moves are too varied."""
        if (count := config.env.num_stacked_frames) > 1:
            return f"the network of counts reads one frame, and env.num_stacked_frames={count}"
        is_varied = task.unique_changes > MOST_UNIQUE_CHANGES and not task.has_chance
        is_asked_for = config.init_from or config.network.transition == "changes"
        if config.search.dynamics == "learned" and is_varied and not is_asked_for:
            return (
                f"{task.unique_changes:.0%} of random moves changed the observation in a way that "
                "no other did, and without a board each would be learned separately; give any "
                "board as an array with two axes, or set search.dynamics=rules"
            )
        if config.search.dynamics == "learned" or config.init_from or self.is_one_hot:
            return None
        return "a plain MLP is faster with the rules; algorithm=muzero selects it anyway"

    @classmethod
    def fit(cls, command: Command, task: TaskDescription) -> Command:
        """Adds the MLP. Raises `Unsuitable` if the game has passes."""
        if task.num_frames > 1 and command.may_stack_frames:
            raise Unsuitable(
                "counts do not show the passes that end a game; add their number to the observation"
            )
        if command.given.get("network", "mlp") != "mlp":
            return command
        settings: dict[str, Any] = {"network.transition": "changes"}
        if command.composed.network.size is None:
            source = command.source
            sizes = getattr(source and source.network, "hidden_sizes", HIDDEN_SIZES)
            settings["network.hidden_sizes"] = list(sizes)
        return command.insist(settings, "the observation is a list of counts")

    @classmethod
    def fit_training(cls, command: Command, spec: EnvSpec, task: TaskDescription) -> Command:
        """Adds the optimizer, and the settings for chance or else for the legal moves."""
        from muzero.config.presets import block
        from muzero.layouts.two_players import fit_legal_weight, fit_optimizer, fit_returns

        if not task.has_chance:
            return fit_legal_weight(fit_optimizer(command, "counts_muon"), spec)
        command = command.choose(block("counts_chance"), "they suit counts and chance")
        return fit_returns(command, task)

    def inherited(self, source: Config, config: Config) -> Counts | None:
        """Keeps the units, the features and the layers that the source was trained with."""
        theirs = saved_layout(source.env)
        if not isinstance(theirs, Counts):
            return None
        if source.env.name == config.env.name and theirs.factors.shape == self.factors.shape:
            return replace(theirs, has_chance=self.has_chance, soft_ends=self.soft_ends)
        return replace(self, gates_inputs=theirs.gates_inputs, shares_sides=theirs.shares_sides)

    @classmethod
    def has_network(cls, network: NetworkConfig) -> bool:
        """Returns whether an MLP predicts changes."""
        return (network.kind, network.transition) == ("mlp", "changes")

    @classmethod
    def network_problems(cls, config: Any, spec: NetworkSpec) -> Iterator[str]:
        """Yields a message if a requirement of predicted changes is not met."""
        from muzero.network.changes.base import unmet

        game = (
            "a two-player game whose observation is a vector of counts, or network=board for one "
            "with a board (see docs/games.md)"
        )
        own = {
            game: isinstance(spec.state_layout, cls),
            "env.num_stacked_frames=1": spec.num_stacked_frames == 1,
        }
        return unmet(config, spec, own)

    def build(self, config: Any, spec: NetworkSpec, **supports: Support) -> MuZeroNetwork:
        """Builds the network from its settings."""
        from muzero.layouts.counts.network import build

        return build(config, spec, **supports)

    def fault_finder(self, spec: EnvSpec, *, has_learned_model: bool) -> FaultFinder | None:
        """Checks for fractions, and for groups that are not one-hot."""
        if has_learned_model or self.is_one_hot:
            return partial(_invalid_counts, self, value_scales(spec))
        return None


def find_counts(frames: npt.NDArray[np.float32], arrays: Sequence[Array] = ()) -> Counts | None:
    """Describes frames `[T, E + 1]`, if each entry has one unit, or if they are one-hot numbers.

    Args:
        arrays: The parts of a Gymnasium observation. Their spaces also give the units of entries
            that random games hardly change. Up to half of their entries may be real numbers.
    """
    entries = frames[:, :-1].astype(np.float64)
    if one_hot := _one_hot_counts(entries):
        return one_hot
    if entries.shape[1] > MAX_ENTRIES:
        return None
    factors = np.array([_factor(values) for values in entries.T])
    for array in arrays:
        if array.unit and np.abs(entries[:, array.entries]).max() <= MAX_COUNT * array.unit:
            factors[array.entries] = 1.0 / array.unit
    counts = np.rint(entries * factors)
    is_fraction = np.abs(counts - entries * factors).max(0) > TOLERANCE
    is_real = is_fraction | (np.abs(counts).max(0) > MAX_COUNT)
    if is_real.mean() > (0.5 if arrays else 0.0):
        return None
    factors[is_real] = REAL_STEPS / np.abs(entries[:, is_real]).max(0)
    integers = np.rint(entries * factors).astype(np.int64)
    return Counts(
        factors=factors,
        lowest=integers.min(0),
        highest=integers.max(0),
        is_real=is_real if is_real.any() else None,
    )


def _read(counts: Counts, games: Games) -> npt.NDArray[np.float64]:
    """Returns the counts `[T, F]` of all positions."""
    values = games.frames[:, : len(counts.factors)] * counts.factors
    read: npt.NDArray[np.float64] = values.reshape(len(values), len(counts.lowest), -1).sum(2)
    return read.round()


def _unique_changes(counts: Counts, games: Games) -> float:
    """Returns the fraction of moves whose action and changed counts occur only once.

    Actions with a count of their own, such as the pile that they take from, are left out. The
    model soon predicts that part of their effect, which is enough to compare them.
    """
    values = _read(counts, games)
    moves = games.continued
    after = values[moves + 1]
    if counts.partners is not None and counts.signs is not None:
        passes = games.players[moves] != games.players[moves + 1]
        after = np.where(passes[:, None], after[:, counts.partners] * counts.signs, after)
    actions = games.actions[moves]
    changed = after != values[moves]
    changes = np.column_stack([actions, changed])[~_has_own_count(actions, changed)]
    occurrences = np.unique(changes, axis=0, return_counts=True)[1]
    return float((occurrences == 1).sum() / max(len(moves), 1))


def _has_own_count(actions: IndexArray, changed: BoolArray) -> BoolArray:
    """Returns `[T]` whether each move's action nearly always changes one of the counts `[T, F]`."""
    is_specific = changed.sum(0) <= OTHERS_RATE * len(actions)
    has_count = np.zeros(len(actions), np.bool_)
    for action in np.unique(actions):
        is_played = actions == action
        has_count[is_played] = (changed[is_played].mean(0)[is_specific] >= OWN_RATE).any()
    return has_count


def _with_handover(counts: Counts, games: Games) -> Counts:
    """Finds how the game shows a position to the other player, which is hard to learn."""
    size = len(counts.lowest)
    values = _read(counts, games)
    moves = games.continued
    moves = moves[games.players[moves] != games.players[moves + 1]]
    before = values[moves]
    after = values[moves + 1]
    squares = (before**2).sum(0)[:, None] + (after**2).sum(0)
    products = 2.0 * before.T @ after
    is_negated = squares + products < CLEARLY_LESS * (squares - products)
    signs = np.where(is_negated & is_negated.T, -1, 1)

    identity = np.arange(size)
    distances = np.maximum(squares - signs * products, 0.0)
    partners = paired(distances, np.ones((size, size), np.bool_))
    signs = signs[identity, partners]
    if (partners == identity).all() and (signs == 1).all():
        return counts
    return replace(counts, partners=partners, signs=signs, shares_sides=True)


def _one_hot_counts(entries: npt.NDArray[np.float64]) -> Counts | None:
    """Describes entries `[T, E]` that are equally long groups, each a one-hot number."""
    num_counts, total = int(entries[0].sum()), entries.shape[1]
    if not 0 < num_counts <= MAX_ENTRIES or total % num_counts:
        return None
    groups, size = entries.reshape(len(entries), num_counts, -1), total // num_counts
    is_one_hot = np.isin(groups, (0.0, 1.0)).all() and (groups.sum(2) == 1.0).all()
    if not (is_one_hot and MAX_CATEGORIES < size <= MAX_COUNT + 1):
        return None
    counts, factors = groups.argmax(2), np.tile(np.arange(size, dtype=np.float64), num_counts)
    return Counts(factors=factors, lowest=counts.min(0), highest=counts.max(0))


def _factor(values: npt.NDArray[np.float64]) -> float:
    """Returns 1 for integers, and otherwise the inverse of the smallest step between values."""
    if (values == np.rint(values)).all():
        return 1.0
    step, largest = np.diff(np.union1d(values, 0.0)).min(), np.abs(values).max()
    return float(np.rint(largest / step) / largest)  # more precise than the inverse itself


def _invalid_counts(counts: Counts, scales: FloatArray, values: Values) -> Iterator[Fault]:
    numbers = (values * scales)[:, : len(counts.factors)]
    if counts.is_one_hot:
        groups = numbers.reshape(len(numbers), len(counts.lowest), -1)
        error = np.abs(groups.max(2) - 1.0) + np.abs(np.abs(groups).sum(2) - 1.0)
        entries = np.flatnonzero((error > TOLERANCE).any(0)) * groups.shape[2]
        problem = "begins a group that is read as one number, but is no longer one-hot"
    else:
        scaled = numbers * counts.factors
        is_fraction = (np.abs(scaled - np.rint(scaled)) > TOLERANCE).any(0)
        entries = np.flatnonzero(is_fraction & (counts.is_real is None or ~counts.is_real))
        problem = "was a count in random play, but takes a fraction that the model cannot predict"
    for entry in entries.tolist():
        yield Fault(entry, problem)
