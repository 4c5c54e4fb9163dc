"""The graph search against exact shortest paths and value iteration, on random graphs."""

import numpy as np
import pytest

from mcts.graph import Graph, GraphSearch, GraphSettings, Successors, run_graph

GOAL = 0


class Table:
    """Random moves between numbered states. Reaching `GOAL` ends the episode."""

    def __init__(self, seed, discount, size=600, num_actions=3):
        rng = np.random.default_rng(seed)
        self.discount = discount
        self.following = rng.integers(size, size=(size, num_actions))
        self.following[5:8, 0] = GOAL
        self.legal = rng.random((size, num_actions)) < 0.8
        self.legal[:, 0] = True
        if discount == 1.0:
            self.reward = -1.0 * rng.integers(1, 10, size=self.legal.shape)
        else:
            self.reward = 1.0 * (self.following == GOAL)
        self.value = np.full(size, float(discount < 1.0))  # an upper bound, as A* needs
        self.asked = []

    def step(self, state, action):
        edges = state[:, 1].astype(int), action
        assert self.legal[edges].all()
        self.asked += zip(*edges, strict=True)
        reached = self.following[edges]
        numbers = self.reward[edges], self.discount * (reached != GOAL), self.value[reached]
        return Successors(words(reached), *np.float32(numbers), self.legal[reached])

    def exact(self):
        """Returns the optimal Q-values, by Bellman-Ford."""
        value = np.zeros(len(self.value))
        for _ in self.value:
            qvalues = self.reward + self.discount * (self.following != GOAL) * value[self.following]
            qvalues[~self.legal] = -np.inf
            value = qvalues.max(1)
        return qvalues

    def graph(self, start, **settings):
        settings = GraphSettings(discount=self.discount, **settings)
        return Graph(settings, words(start), self.legal[start])

    def search(self, *graphs, budget=10**6, max_depth=None):
        search = GraphSearch(graphs, [budget] * len(graphs), [max_depth] * len(graphs))
        run_graph(search, self)
        return search.num_simulations

    def replay(self, state, path):
        total = 0.0
        for depth, action in enumerate(path.actions):
            assert path.states[depth, 1] == state
            total += self.discount**depth * self.reward[state, action]
            state = self.following[state, action]
        assert path.ends == (state == GOAL)
        return total


def words(state):
    """Only the last word differs, so a comparison must read all of them."""
    return np.stack([np.full_like(state, 7), state], -1).astype(np.uint64)


@pytest.mark.parametrize("discount", [1.0, 0.9])
@pytest.mark.parametrize("is_guided", [False, True])
@pytest.mark.parametrize("seed", range(3))
def test_it_finds_optimal_paths_with_any_admissible_value(discount, is_guided, seed):
    table = Table(seed, discount)
    best = table.exact().max(1)
    if is_guided:  # inconsistent, so that better paths to expanded nodes turn up
        table.value += np.random.default_rng(0).random(len(best)) * (best - table.value)
    graphs = {start: table.graph(start) for start in range(10, 30)}
    table.search(*graphs.values())
    for start, graph in graphs.items():
        path = graph.best_path()
        assert path.ends
        assert table.replay(start, path) == pytest.approx(best[start])
        assert path.values[0] == pytest.approx(best[start])


def test_a_true_value_leads_straight_to_the_goal():
    table = Table(0, 0.9)
    (blind,) = table.search(table.graph(10))
    table.value = table.exact().max(1)
    graph = table.graph(10, depth_weight=0.5)
    (guided,) = table.search(graph)
    assert guided <= 3 * len(graph.best_path().actions) < blind


def test_graphs_of_a_batch_do_not_affect_each_other():
    table = Table(0, 1.0)
    single = table.graph(10)
    batch = [table.graph(start) for start in (11, 10, 12)]
    assert table.search(single)[0] == table.search(*batch)[1]
    np.testing.assert_array_equal(single.states, batch[1].states)


def test_no_edge_is_evaluated_twice_in_an_episode():
    table = Table(1, 1.0)
    state = 10
    graph = table.graph(state)
    while state != GOAL:
        assert table.search(graph, budget=9)[0] <= 9 + 2
        action = graph.best_path().actions[0]
        state = table.following[state, action]
        graph.move(action, words(state), table.legal[state])
    assert len(set(table.asked)) == len(table.asked) > 20


@pytest.mark.parametrize("fault", ["state", "end", "legal"])
def test_a_real_move_corrects_the_graph(fault):
    table = Table(0, 1.0)
    start = 5 if fault == "end" else 10
    table.legal[start] = True
    graph = table.graph(start)
    table.search(graph)
    action = graph.best_path().actions[0]
    assert (table.following[start, action] == GOAL) == (fault == "end")

    if fault == "legal":
        table.legal[start, action] = False
    else:
        table.following[start, action] = start
    graph.move(None if fault == "legal" else action, words(start), table.legal[start])
    table.search(graph)
    assert table.replay(start, graph.best_path()) == table.exact()[start].max()


def test_a_path_fits_the_moves_that_are_left():
    table = Table(0, 0.9)
    graph = table.graph(10)
    table.search(graph)
    length = len(graph.best_path().actions)
    table.search(graph, max_depth=length - 1)
    assert graph.best_path() is None
    table.search(graph, max_depth=length)
    assert graph.best_path().ends


@pytest.mark.parametrize("can_wait", [False, True])
def test_a_costly_end_is_chosen_only_if_waiting_is_not_free(can_wait):
    table = Table(0, 0.9)
    table.reward *= -1.0
    graph = table.graph(10, can_wait=can_wait)
    table.search(graph)
    assert (graph.best_path() is None) == can_wait


def test_a_full_graph_stops_growing():
    table = Table(0, 0.9, size=20_000)
    table.following[table.following == GOAL] = 1
    graph = table.graph(10, max_bytes=100_000)
    table.search(graph)
    assert graph.max_nodes - 3 < len(graph) <= graph.max_nodes
    assert 99_000 < sum(array.nbytes for array in graph.arrays[1:]) <= 100_000
    assert not graph.best_path().ends


def test_backed_up_values_are_exact_with_loops_and_dead_ends():
    table = Table(0, 0.9, size=60)
    table.reward = np.random.default_rng(0).normal(size=table.reward.shape)
    table.following[20:24] = np.roll(np.arange(20, 24), 1)[:, None]
    table.reward[20:24] = 0.0
    table.value[:] = 10.0
    table.reward[table.following == GOAL] = -10.0  # so that no end stops the search
    graph = table.graph(10, can_wait=True)
    table.search(graph)
    states = graph.states[:, 1].astype(int)
    np.testing.assert_allclose(graph.qvalues(), table.exact()[states], atol=0.02)
    assert graph.qvalues()[states == 20].max() == 0.0


def test_open_nodes_keep_the_value_of_the_model():
    table = Table(0, 0.9)
    table.legal[5] = True
    graph = table.graph(5)
    table.search(graph, budget=1)
    np.testing.assert_allclose(graph.qvalues()[0], [1.0, 0.9, 0.9])


@pytest.mark.parametrize(
    ("change", "message"), [(lambda x: x[1:], "value has shape"), (lambda x: x * np.nan, "finite")]
)
def test_invalid_outputs_are_rejected(change, message):
    table = Table(0, 0.9)
    search = GraphSearch([table.graph(10)], [10])
    output = table.step(*search.select())
    with pytest.raises(ValueError, match=message):
        search.update(output._replace(value=change(output.value)))


@pytest.mark.parametrize("name", ["depth_weight", "min_width", "max_bytes"])
def test_invalid_settings_are_rejected(name):
    with pytest.raises(ValueError, match=name):
        Table(0, 0.9).graph(10, **{name: 0})
