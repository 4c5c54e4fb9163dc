"""Sequential halving, which decides the root actions eligible in each Gumbel simulation.

See Danihelka et al., "Policy improvement by planning with Gumbel" (ICLR 2022), figure 1, and Karnin
et al. (ICML 2013).
"""

from mcts.base import IntArray
from mcts.jit import kernel
from mcts.layout import (
    KEPT_AT,
    NUM_CHILDREN,
    NUM_CONSIDERED,
    STRIDE,
    VISITS_OFFSET,
    blocks_of,
    edge_of,
    record_of,
)
from mcts.records import Constants, Rule, Trees


@kernel
def fill_schedule(num_considered: int, num_simulations: int, schedule: IntArray) -> None:
    """Write, for each simulation, the visit count a root action needs to be eligible.

    Each round gives all remaining actions the same number of visits, then keeps the better half.
    """
    if num_considered <= 1:
        for simulation in range(num_simulations):
            schedule[simulation] = simulation
        return
    num_rounds = 0
    while 1 << num_rounds < num_considered:
        num_rounds += 1
    simulation = 0
    count = 0
    size = num_considered
    while simulation < num_simulations:
        last_count = count + max(1, num_simulations // (num_rounds * size))
        while count < last_count:
            for _ in range(min(size, num_simulations - simulation)):
                schedule[simulation] = count
                simulation += 1
            count += 1
        size = max(2, size // 2)


@kernel
def fill_schedules(
    low_row: int,
    high_row: int,
    num_planned: IntArray,
    ints: IntArray,
    layout: IntArray,
    schedule: IntArray,
) -> None:
    """Write the schedule of each row into `schedule` `[B, N + 1]`."""
    for row in range(low_row, high_row):
        num_considered = ints[row * layout[STRIDE] + NUM_CONSIDERED]
        fill_schedule(num_considered, num_planned[row], schedule[row])


@kernel
def stop_gumbel(
    low: int,
    high: int,
    constants: Constants,
    trees: Trees,
    num_made: int,
    selection: IntArray,
    num_planned: IntArray,
) -> None:
    """Stop the rows whose best action is decided, by lowering `num_planned` `[B]`.

    This applies if halving started with a single action, or if one simulation is left and it would
    select among the most visited actions. That simulation would select the same action as the final
    result, and make it the only most visited one.
    """
    floats, ints, layout = trees
    schedule = Rule(True, *constants).schedule
    for entry in range(low, high):
        row = selection[0, entry]
        base = row * layout[STRIDE]
        is_certain = ints[base + NUM_CONSIDERED] <= 1
        if not is_certain and num_planned[row] == num_made + 1:
            most = 0
            blocks = blocks_of(base, 0, layout)
            for slot in range(ints[record_of(base, 0) + NUM_CHILDREN]):
                count = floats[blocks + edge_of(slot) + VISITS_OFFSET]
                most = max(most, int(count - floats[base + layout[KEPT_AT] + slot]))
            is_certain = schedule[row, num_made] == most
        if is_certain:
            num_planned[row] = min(num_planned[row], num_made)
