"""The layout that reads any two-player game, as a list of counts such as the seeds in each pit.

Detection only chooses units and shared weights, so that a wrong guess costs nothing but speed.

Shapes: `T` positions, `F` counts, `E` entries of a frame without the player to move.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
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
from muzero.layouts.base import GameLayout, Match, Model
from muzero.layouts.counts.limits import FACTOR_STEPS, LARGEST_COUNT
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

MAX_COUNT = 1_000
REAL_STEPS = 32
"""A real or a very large number among counts is predicted in this many steps of its range."""
MAX_CATEGORIES = 16
"""A longer one-hot group is read as a number, such as a score."""
MAX_PAIRED = 1_024
"""With more varying counts, the search for those that trade places would take too long."""
MAX_GATES = 2**17
"""Actions times counts. With more, updating the gates would take longer than all other layers."""
HIDDEN_SIZES = (128, 128)
_OF_WEIGHTS = ("gates_inputs", "shares_sides", "action_factors", "is_bounded", "weighs_risks")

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
    shows_player: bool = True
    """Whether a frame ends with the player to move."""
    action_factors: list[int] = field(default_factory=list)
    """The sizes of the choices in an action, if the network has weights for each of those."""
    is_bounded: bool = False
    """Whether features are centered, and compressed beyond the range of random games."""
    weighs_risks: bool = False
    """Whether the value of an afterstate also depends on the move that led to it."""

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
    def detect(cls, sample: Sample) -> Match:
        """Finds the unit and the range of each count."""
        games = sample.games
        spec = sample.spec
        # In an array, the player to move fills a whole plane.
        plane_size = prod(spec.frame_shape[1:])
        shows_player = bool((games.frames[:, -plane_size:] == games.players[:, None]).all())
        entries = games.frames[:, :-plane_size] if shows_player else games.frames
        arrays = arrays_of(sample.config.env) if isinstance(sample.config.env, GymConfig) else []

        counts = _with_handover(find_counts(entries, arrays), games)
        num_choices = sum(spec.action_factors) or spec.num_actions
        counts = replace(
            counts,
            soft_ends=True,
            gates_inputs=num_choices * len(counts.lowest) <= MAX_GATES,
            shares_sides=counts.partners is not None or not shows_player,
            shows_player=shows_player,
            action_factors=list(spec.action_factors),
            is_bounded=True,
            weighs_risks=True,
        )
        if aligned(arrays, 0) is None or sample.is_named:
            return Match(counts)
        return Match(counts, {"fallbacks": (_NO_BOARD,)})

    @classmethod
    def fit(cls, command: Command, task: TaskDescription) -> Command:
        """Adds the MLP, with the layers of `init_from`."""
        if command.given.get("network", "mlp") not in ("mlp", cls.name):
            return command
        theirs = command.source and command.source.network
        settings: dict[str, Any] = {
            "network.transition": "changes",
            "network.norm": getattr(theirs, "norm", "none"),
        }
        if command.composed.network.size is None:
            settings["network.hidden_sizes"] = list(getattr(theirs, "hidden_sizes", HIDDEN_SIZES))
        return command.insist(settings, "the observation is a list of counts")

    @classmethod
    def fit_training(cls, command: Command, spec: EnvSpec, task: TaskDescription) -> Command:
        """Adds the optimizer, and the search of one move unless the command needs a tree."""
        from muzero.config.presets import block
        from muzero.layouts.two_players import fit_legal_weight, fit_optimizer, fit_returns

        command = fit_optimizer(command, "counts_muon")
        if task.has_chance:
            command = command.choose({"learner.legal_loss_weight": 0.5}, "the game has chance")
            command = fit_returns(command, task)
        else:
            command = fit_legal_weight(command, spec)

        config = command.config
        if config.replay.max_env_steps is not None or config.data.paths:
            return command
        is_shallow = 1 in (config.search.max_depth, config.selfplay.max_depth)
        if not is_shallow and (coupled := command.coupled("one_move")):
            return coupled
        command = command.choose(block("counts_one_move"), "a small network can value every move")
        segments = {"selfplay.segment_length": command.config.segment_tail}
        command = command.choose(segments, "positions should reach the learner soon")
        if not task.has_chance:
            return command
        if config.search.dynamics == "learned" and "selfplay.epsilon" not in command.given:
            reason = "the random moves that train afterstates would distort the returns"
            command = command.choose({"targets.correction": "vtrace"}, reason)
        return command.choose(block("counts_chance"), "they suit counts and chance")

    def inherited(self, source: Config, config: Config) -> Counts | None:
        """Keeps the units, the features and the layers that the source was trained with."""
        theirs = saved_layout(source.env)
        if not isinstance(theirs, Counts):
            return None
        if source.env.name == config.env.name and theirs.factors.shape == self.factors.shape:
            return replace(theirs, has_chance=self.has_chance, soft_ends=self.soft_ends)
        return replace(self, **{name: getattr(theirs, name) for name in _OF_WEIGHTS})

    @classmethod
    def has_network(cls, network: NetworkConfig) -> bool:
        """Returns whether an MLP predicts changes."""
        return (network.kind, network.transition) == ("mlp", "changes")

    @classmethod
    def network_problems(cls, config: Any, spec: NetworkSpec) -> Iterator[str]:
        """Yields a message if a requirement of predicted changes is not met."""
        from muzero.network.changes.base import unmet

        game = "a two-player game with discrete actions (see docs/games.md)"
        return unmet(config, spec, {game: isinstance(spec.state_layout, cls)})

    def build(self, config: Any, spec: NetworkSpec, **supports: Support) -> MuZeroNetwork:
        """Builds the network from its settings."""
        from muzero.layouts.counts.network import build

        return build(config, spec, **supports)

    def fault_finder(self, spec: EnvSpec, *, has_learned_model: bool) -> FaultFinder | None:
        """Checks for fractions, and for groups that are not one-hot."""
        if has_learned_model or self.is_one_hot:
            return partial(_invalid_counts, self, value_scales(spec))
        return None


def find_counts(frames: npt.NDArray[np.float32], arrays: Sequence[Array] = ()) -> Counts:
    """Describes the entries `[T, E]` of frames as multiples of a unit, or as one-hot numbers.

    Args:
        arrays: The parts of a Gymnasium observation. Their spaces also give the units of entries
            that random games hardly change.
    """
    entries = frames.astype(np.float64)
    if one_hot := _one_hot_counts(entries):
        return one_hot
    factors = np.array([_factor(values) for values in entries.T])
    for array in arrays:
        if array.unit and np.abs(entries[:, array.entries]).max() <= MAX_COUNT * array.unit:
            factors[array.entries] = 1.0 / array.unit
    counts = np.rint(entries * factors)
    is_fraction = np.abs(counts - entries * factors).max(0) > TOLERANCE
    is_real = is_fraction | (np.abs(counts).max(0) > MAX_COUNT)
    factors[is_real] = REAL_STEPS / np.abs(entries[:, is_real]).max(0)
    factors = factors.clip(1.0 / FACTOR_STEPS, FACTOR_STEPS)
    integers = np.rint(entries * factors).clip(-LARGEST_COUNT, LARGEST_COUNT).astype(np.int64)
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


def _with_handover(counts: Counts, games: Games) -> Counts:
    """Finds how the game shows a position to the other player, which is hard to learn."""
    varying = np.flatnonzero(counts.highest > counts.lowest)
    if not 0 < len(varying) <= MAX_PAIRED:
        return counts
    values = _read(counts, games)[:, varying]
    moves = games.continued
    moves = moves[games.players[moves] != games.players[moves + 1]]
    before = values[moves]
    after = values[moves + 1]
    squares = (before**2).sum(0)[:, None] + (after**2).sum(0)
    products = 2.0 * before.T @ after
    is_negated = squares + products < CLEARLY_LESS * (squares - products)
    signs = np.where(is_negated & is_negated.T, -1, 1)

    identity = np.arange(len(varying))
    distances = np.maximum(squares - signs * products, 0.0)
    pairs = paired(distances, np.ones_like(is_negated))
    signs = signs[identity, pairs]
    if (pairs == identity).all() and (signs == 1).all():
        return counts

    partners = np.arange(len(counts.lowest))
    partners[varying] = varying[pairs]
    all_signs = np.ones_like(partners)
    all_signs[varying] = signs
    return replace(counts, partners=partners, signs=all_signs)


def _one_hot_counts(entries: npt.NDArray[np.float64]) -> Counts | None:
    """Describes entries `[T, E]` that are equally long groups, each a one-hot number."""
    num_counts, total = int(entries[0].sum()), entries.shape[1]
    if num_counts <= 0 or total % num_counts:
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
