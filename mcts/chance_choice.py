"""Outcome selection at a chance node."""

from mcts.jit import inlined
from mcts.layout import BEST_UNVISITED, BLOCK, FREE_PRIOR, NUM_CHILDREN, PRIOR_OFFSET, record_of
from mcts.puct_choice import best_edge, better_of, load_visits
from mcts.records import Recent, Row
from mcts.vectors import LANES, add, divide, load, next_lanes, read, spread


@inlined
def choose_outcome(row: Row, node: int, blocks: int, recent: Recent) -> int:
    """Return the key of `argmax_c sigma_c / (N_c + 1)` at a chance node with children.

    Visit counts become proportional to the outcome probabilities sigma, with lower variance than
    sampling. Ties go to the lowest outcome. `recent` is the edge that was just updated.
    """
    floats, ints = row.floats, row.ints
    record = record_of(row.base, node)
    num_children = read(ints, record + NUM_CHILDREN)
    one = spread(floats.dtype.type(1))
    best_score = floats.dtype.type(0)
    best = 0
    first = 0
    while first < num_children:
        visits = load_visits(row, blocks, first, recent)
        prior = load(floats, blocks + (first // LANES) * BLOCK + PRIOR_OFFSET)
        scores = divide(prior, add(visits, one))
        score, key = best_edge(scores, first, num_children, blocks, ints)
        if first == 0 or score > best_score or (score == best_score and key < best):
            best_score = score
            best = key
        first = next_lanes(first)
    free = read(ints, record + BEST_UNVISITED)
    return better_of(best, best_score, free, read(floats, record + FREE_PRIOR), ints)
