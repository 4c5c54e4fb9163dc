"""Calls the executor kernel, splitting the batch across threads and reusing plans and outputs.

Shapes: `n` batch size of a call. The slab is the latent cache.
"""

from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import numpy as np
import numpy.typing as npt
from torch import Tensor

from muzero.accel.inference.executor import execute
from muzero.accel.inference.functions import functions
from muzero.accel.inference.layers import address, aligned
from muzero.accel.inference.panels import Number
from muzero.accel.inference.records import PLACES, PLAN, Records
from muzero.accel.interface import Answer, Rows
from muzero.network.base import MuZeroNetwork


class Part(NamedTuple):
    """One thread's part of a call."""

    plan: Records
    """The thread's plan, whose jobs point to buffers that no other thread uses."""
    address: int
    """Address of the plan."""
    places: npt.NDArray[np.int64]
    """Contiguous view of the plan's `PLACES` fields."""
    shift: int
    """Byte offset of this part's first element in a per-row int64 array."""


class CompiledCall:
    """A compiled network call, with one plan per thread.

    Args:
        workers: Each thread's plan, holding the fields that are the same in every call.
        min_rows: Minimum number of rows per thread.
        num_players: Decides the sign of the discounts, unless the plan has a turn head.
    """

    def __init__(self, workers: list[Records], *, min_rows: int, num_players: int = 1) -> None:
        self._workers, self._min_rows = workers, min_rows
        self._has_turns = bool(workers[0]["turn_at"] >= 0)
        self._sign = 1.0 if num_players == 1 else -1.0
        self._capacity = 0
        self._by_batch_size: dict[int, tuple[list[Part], Answer]] = {}
        self._pool = (
            ThreadPoolExecutor(len(workers) - 1, thread_name_prefix="network")
            if len(workers) > 1
            else None
        )

    def from_inputs(self, inputs: Tensor, slab: Tensor, rows: Rows | None) -> Answer:
        """Run the network on contiguous `inputs` `[n, ...]`.

        Latents are written to `rows.target`, or discarded if `rows` is None. Calls with the same
        batch size return the same `Answer` object.
        """
        num_rows, read, written = len(inputs), inputs.data_ptr(), slab.data_ptr()
        parts, answer = self._prepare(num_rows)
        source, target = address(self._in_order), 0 if rows is None else rows.addresses[1]
        for part in parts:
            own_target = 0 if target == 0 else target + part.shift
            part.places[:] = read, written, source + part.shift, own_target, 0
        self._run(parts)
        return answer

    def from_latents(self, slab: Tensor, rows: Rows) -> Answer:
        """Step the latents at `rows.source` with `rows.action`, writing to `rows.target`.

        Calls with the same batch size return the same `Answer` object.
        """
        parts, answer = self._prepare(len(rows.action))
        memory, (source, target, action) = slab.data_ptr(), rows.addresses
        for part in parts:
            shift = part.shift
            part.places[:] = memory, memory, source + shift, target + shift, action + shift
        self._run(parts)
        if self._has_turns and (turn := answer.discount) is not None:  # the kernel wrote logits
            turn[:] = np.where(turn > 0.0, 1.0, -1.0)
        return answer

    def _run(self, parts: list[Part]) -> None:
        """Run all parts, the first one in the calling thread."""
        first, *others = parts
        if self._pool is None or not others:
            execute(first.address)
            return
        pending = [self._pool.submit(execute, part.address) for part in others]
        execute(first.address)
        for each in pending:
            each.result()

    def _prepare(self, num_rows: int) -> tuple[list[Part], Answer]:
        """Return the cached parts and output arrays for a batch size."""
        found = self._by_batch_size.get(num_rows)
        if found is None:
            if num_rows > self._capacity:
                self._grow(num_rows)
            logits, value, reward, turn = (array[:num_rows] for array in self._memory)
            turn[:] = self._sign
            edge = (reward, turn) if self._workers[0]["reward_first"] >= 0 else (None, None)
            answer = Answer(logits, value, *edge)
            found = self._by_batch_size[num_rows] = self._parts(num_rows), answer
        return found

    def _grow(self, num_rows: int) -> None:
        self._by_batch_size.clear()
        self._capacity = num_rows
        self._memory = [
            aligned((num_rows, int(self._workers[0]["num_actions"])), np.float32),
            *(aligned(num_rows, np.float32) for _ in range(3)),
        ]
        self._in_order = np.arange(num_rows)

    def _parts(self, num_rows: int) -> list[Part]:
        count = max(1, min(len(self._workers), num_rows // self._min_rows))
        bounds = [num_rows * part // count for part in range(count + 1)]
        parts = []
        for common, first, last in zip(self._workers, bounds, bounds[1:], strict=False):
            plan = common.copy()
            plan["num_rows"] = last - first
            for name, array in zip(
                ("logits", "value", "reward", "turn"), self._memory, strict=True
            ):
                plan[name] = address(array) + array.strides[0] * first
            places = plan.reshape(1).view(np.int64)[: len(PLACES)]
            parts.append(Part(plan, address(plan), places, 8 * first))
        return parts


def make_plan(program: Records, network: MuZeroNetwork, dtype: Number, **fields: int) -> Records:
    """Create a plan with the fields that are the same in every call.

    These are the jobs, the functions for `dtype`, the reward and value supports, and `fields`.
    """
    plan: Records = aligned((), PLAN)
    reward, value = network.reward_support, network.value_support
    plan["program"], plan["num_jobs"] = address(program), len(program)
    plan["reward_atoms"], plan["value_atoms"] = reward.size, value.size
    plan["reward_step"], plan["value_step"] = reward.atom_width, value.atom_width
    plan["squashes_rewards"], plan["squashes_values"] = reward.transform, value.transform
    plan["size"] = dtype.itemsize
    plan["channels"] = network.latent_shape[0]
    for name, number in (functions(dtype)._asdict() | fields).items():
        plan[name] = number
    return plan
