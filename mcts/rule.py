"""Constants and kernel dispatch for the two selection rules, PUCT and Gumbel MuZero."""

from dataclasses import fields

import numpy as np
import numpy.typing as npt

from mcts.base import FloatArray, IntArray, ModelArrays, SearchOutput
from mcts.gumbel_result import summarise_gumbel
from mcts.halving import fill_schedules, stop_gumbel
from mcts.policies import NORMALIZATIONS, URGENCIES, SearchSettings
from mcts.puct_result import stop_puct, summarise_puct
from mcts.records import Constants
from mcts.threads import RowThreads
from mcts.tree import Tree
from mcts.walk import start_gumbel, start_puct, step_gumbel, step_puct

SMALLEST_RANGE = 1e-8


class RuleCalls:
    """Calls the kernels of the configured selection rule on a batch of trees.

    PUCT maximizes an upper confidence bound at every node and returns visit counts. Gumbel uses
    sequential halving at the root and the improved policy at other nodes.
    """

    def __init__(self, settings: SearchSettings, tree: Tree, threads: RowThreads) -> None:
        num_rows, _, num_actions = tree.free_priors.shape
        dtype = tree.nodes.dtype
        self._is_gumbel = settings.kind == "gumbel"
        self._threads, self._tree = threads, tree
        if self._is_gumbel:
            self._kernels = start_gumbel, step_gumbel, stop_gumbel, summarise_gumbel
            self.noise_weight = float(settings.gumbel_scale)
            self.max_considered = min(settings.max_num_considered_actions, num_actions)
            option = int(settings.use_mixed_value)
        else:
            self._kernels = start_puct, step_puct, stop_puct, summarise_puct
            self.noise_weight = float(settings.root_exploration_fraction)
            self.max_considered = 0  # every legal action is considered
            option = URGENCIES.index(settings.first_play_urgency)
        # One extra column, because a row selects once more after its last simulation. That
        # selection is discarded.
        self._schedule = np.zeros((num_rows, settings.num_simulations + 1), np.int32)
        constants: Constants = (
            tree.has_chance,
            tree.has_chance and settings.chance_value == "expected",
            settings.max_depth or settings.num_simulations,
            NORMALIZATIONS.index(settings.normalization),
            option,
            scaling(settings, dtype),
            exploration_table(
                settings.num_simulations, settings.pb_c_init, settings.pb_c_base, dtype
            ),
            self._schedule,
        )
        self.shared = constants, tree.arrays
        """The first arguments of the kernels."""

    def prepare(self, num_planned: IntArray) -> None:
        """Write the sequential halving schedules for the budgets `num_planned` `[B]` (Gumbel)."""
        if self._is_gumbel:
            self._threads.call(
                fill_schedules,
                len(num_planned),
                num_planned,
                *self._tree.arrays[1:],
                self._schedule,
            )

    def start(self, num_rows: int, selection: IntArray) -> None:
        """Fill `selection` `[4, B]` with the first edges to evaluate.

        Its first `num_rows` row indices must already be set.
        """
        self._threads.call(self._kernels[0], num_rows, *self.shared, selection)

    def step(
        self, num_entries: int, model_output: ModelArrays, selection: IntArray, following: IntArray
    ) -> int:
        """Apply the model output for `selection` and write the next edges to `following`.

        Both are `[4, B]`. Returns the first entry with a non-finite output, or NO_FAULT.
        """
        fault: int = self._threads.call(
            self._kernels[1], num_entries, *self.shared, model_output, selection, following
        )
        return fault

    def stop(
        self, num_entries: int, num_made: int, selection: IntArray, num_planned: IntArray
    ) -> None:
        """Lower `num_planned` `[B]` to `num_made` for active rows whose best action is decided."""
        self._threads.call(
            self._kernels[2], num_entries, *self.shared, num_made, selection, num_planned
        )

    def summarise(self, output: SearchOutput) -> None:
        """Fill `output` from the roots; `output.num_simulations` must already be set."""
        self._threads.call(
            self._kernels[3],
            len(output.num_simulations),
            *self.shared,
            tuple(getattr(output, field.name) for field in fields(output)),
        )


def scaling(settings: SearchSettings, dtype: npt.DTypeLike) -> FloatArray:
    """Return the constants for Q-value normalization, in the order defined in `records`."""
    offset, inverse = 0.0, 1.0
    if settings.normalization == "bounds":
        offset, inverse = settings.value_min, 1.0 / (settings.value_max - settings.value_min)
    smallest = max(settings.min_value_range, SMALLEST_RANGE)
    return np.array(
        [offset, inverse, smallest, settings.value_scale, settings.maxvisit_init], dtype
    )


def exploration_table(
    num_simulations: int, pb_c_init: float, pb_c_base: float, dtype: npt.DTypeLike
) -> FloatArray:
    """Tabulate PUCT's exploration factor by the node's visit count `n` (MuZero, equation 2).

    Returns `sqrt(n) * (c1 + ln((n + c2 + 1) / c2))` with shape `[N + 2]`.
    """
    visits = np.arange(num_simulations + 2, dtype=np.float64)
    bonus = pb_c_init + np.log((visits + pb_c_base + 1.0) / pb_c_base)
    return (np.sqrt(visits) * bonus).astype(dtype)
