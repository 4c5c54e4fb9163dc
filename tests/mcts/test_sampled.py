"""Search over sampled actions: its properties, and comparison with a search over all actions."""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from mcts import ModelOutput, RootOutput, Search, SearchSettings, draw_noise, run
from mcts.counter_random import draw_keys
from mcts.sampled import SampledModel
from mcts.sampled_box import SquashedGaussianSampler
from mcts.sampled_categories import CategoricalSampler, FactoredSampler
from tests.oracles.plain_sampling import sample_categories
from tests.oracles.sampled_cases import Indifferent, by_action, search_sampled
from tests.oracles.table_model import TableModel

KINDS = ["puct", "gumbel"]


class PlainSampling:
    """Model over all actions with the reference sampled prior; unsampled actions are absent."""

    def __init__(self, model, sampler, keys):
        self.model, self.sampler, self.keys = model, sampler, keys

    def logits(self, policy, row, node, legal=None):
        legal = np.ones(len(policy), bool) if legal is None else legal
        prior = sample_categories(
            [policy.tolist()],
            [legal.tolist()],
            int(self.keys[row]),
            int(node),
            self.sampler.num_samples,
            self.sampler.temperature,
            self.sampler.num_flat,
        )
        logits = np.full(len(policy), -np.inf)
        for (action,), weight in prior.items():
            logits[action] = np.log(weight)
        return logits

    def recurrent(self, selection):
        answer = self.model.recurrent(selection)
        places = zip(answer.prior_logits, selection.row, selection.node, strict=True)
        logits = np.array([self.logits(*place) for place in places])
        return ModelOutput(answer.reward, answer.discount, logits, answer.value)


@settings(max_examples=60)
@given(
    st.sampled_from(KINDS),
    st.integers(2, 9),
    st.integers(1, 20),
    st.sampled_from([1.0, 2.0, np.inf]),
    st.sampled_from([None, 3]),
    st.booleans(),
    st.integers(0, 2**32 - 1),
)
def test_search_over_slots_equals_search_over_actions_with_the_sampled_prior(
    kind, num_actions, num_samples, temperature, max_depth, is_noisy, seed
):
    rng = np.random.default_rng(seed)
    num_rows, num_simulations = 3, 30
    search_settings = SearchSettings(
        kind=kind, num_simulations=num_simulations, max_depth=max_depth
    )
    model = TableModel.draw(rng, num_actions=num_actions, players="mixed")
    sampler = CategoricalSampler(num_actions, num_samples, temperature=temperature)
    keys = draw_keys(rng, num_rows)
    legal = rng.random((num_rows, num_actions)) < 0.7
    legal[:, 0] = True
    states = rng.integers(len(model.value), size=num_rows)
    root = model.root(states, num_simulations + 1)
    noise_seed = 5 if is_noisy else None
    counts = rng.integers(1, num_simulations + 1, size=num_rows)
    options = {"num_simulations": counts}
    sampled, search, output = search_sampled(
        search_settings, model, sampler, root, keys, legal, noise_seed, num_threads=2, **options
    )

    reference = PlainSampling(model, sampler, keys)
    root = model.root(states, num_simulations + 1)
    logits = [
        reference.logits(root.prior_logits[row], row, 0, legal[row]) for row in range(num_rows)
    ]
    noise = None
    if is_noisy:
        slots = sampled.is_sampled[:, 0]
        noise = draw_noise(search_settings, slots, np.random.default_rng(5), np.float64)
        noise = by_action(sampled, noise, num_actions)
    plain_search = Search(
        search_settings, batch_size=num_rows, num_actions=num_actions, dtype=np.float64
    )
    expected = run(
        plain_search,
        reference,
        RootOutput(np.array(logits), root.value),
        np.isfinite(logits),
        noise,
        **options,
    )
    np.testing.assert_array_equal(by_action(sampled, output.visits, num_actions), expected.visits)
    np.testing.assert_allclose(
        by_action(sampled, output.policy, num_actions), expected.policy, atol=1e-9
    )
    np.testing.assert_allclose(output.value, expected.value, atol=1e-9)
    np.testing.assert_array_equal(sampled.actions_of(output.best_action), expected.best_action)
    np.testing.assert_array_equal(search.tree.parents, plain_search.tree.parents)
    # Compare every edge of the tree by the action in its slot.
    rows, nodes = np.nonzero(search.tree.parents >= 0)
    slots = search.tree.actions[rows, nodes]
    actions = sampled.actions[rows, search.tree.parents[rows, nodes], slots]
    np.testing.assert_array_equal(actions, plain_search.tree.actions[rows, nodes])


class Recorder:
    """Forwards calls to a model and records the selections."""

    def __init__(self, model):
        self.model, self.selections = model, []

    def recurrent(self, selection):
        self.selections.append([array.copy() for array in selection])
        return self.model.recurrent(selection)


@pytest.mark.parametrize(
    "sampler",
    [
        CategoricalSampler(40, 6),
        FactoredSampler([3, 4], 6),
        SquashedGaussianSampler([-1.0, 0.0], [1.0, 2.0], 6, wide_share=0.5),
    ],
)
def test_model_gets_the_actions_of_the_slots(sampler):
    rng = np.random.default_rng(4)
    num_rows = 5
    policy = rng.normal(size=sampler.num_parameters)
    recorder = Recorder(Indifferent(policy))
    root = RootOutput(np.tile(policy, (num_rows, 1)), np.zeros(num_rows))
    search_settings = SearchSettings(kind="puct", num_simulations=20)
    sampled, search, output = search_sampled(
        search_settings, recorder, sampler, root, draw_keys(rng, num_rows)
    )
    assert len(recorder.selections) == 20
    for row, parent, action, node in recorder.selections:
        slots = search.tree.actions[row, node]
        np.testing.assert_array_equal(search.tree.parents[row, node], parent)
        np.testing.assert_array_equal(action, sampled.actions[row, parent, slots])
        assert sampled.is_sampled[row, parent, slots].all()
        assert action.dtype == sampler.action_dtype
        assert action.shape == (num_rows, *sampler.action_shape)
    target = sampled.target(output)
    assert target.actions.shape == (num_rows, 6, *sampler.action_shape)
    np.testing.assert_array_equal(target.policy, output.policy)
    assert (target.policy[~sampled.is_sampled[:, 0]] == 0).all()
    np.testing.assert_allclose(target.policy.sum(axis=1), 1)


def test_targets_are_copies():
    sampler = CategoricalSampler(30, 6)
    rng = np.random.default_rng(5)
    root = RootOutput(rng.normal(size=(3, 30)), np.zeros(3))
    sampled, _, output = search_sampled(
        SearchSettings(kind="puct", num_simulations=8), Indifferent(np.zeros(30)), sampler, root,
        draw_keys(rng, 3),
    )  # fmt: skip
    target = sampled.target(output)
    kept = target.actions.copy()
    sampled.roots(root, draw_keys(rng, 3))
    assert (sampled.actions[:, 0] != kept).any()
    np.testing.assert_array_equal(target.actions, kept)


# Invalid input


def make(num_rows=3, sampler=None):
    sampler = sampler or CategoricalSampler(8, 4)
    model = TableModel.draw(np.random.default_rng(9), num_actions=8)
    sampled = SampledModel(model, sampler, batch_size=num_rows, num_nodes=11)
    return (
        sampled,
        model,
        model.root(np.arange(num_rows), 11),
        draw_keys(np.random.default_rng(0), num_rows),
    )


def test_shapes_are_checked():
    sampled, _, root, keys = make()
    with pytest.raises(ValueError, match="batch_size=3"):
        four = RootOutput(np.zeros((4, 8)), np.zeros(4))
        sampled.roots(four, draw_keys(np.random.default_rng(0), 4))
    with pytest.raises(
        ValueError, match=r"root\.prior_logits has shape \(3, 7\).*CategoricalSampler"
    ):
        sampled.roots(RootOutput(np.zeros((3, 7)), root.value), keys)
    with pytest.raises(ValueError, match="legal has shape"):
        sampled.roots(root, keys, np.ones((3, 4), bool))
    with pytest.raises(ValueError, match="row 1: no legal action"):
        sampled.roots(root, keys, np.array([[True] * 8, [False] * 8, [True] * 8]))
    for wrong in (keys[:2], keys.astype(np.int64)):
        with pytest.raises(ValueError, match=r"draw_keys\(rng, 3\)"):
            sampled.roots(root, wrong)
    for options in ({"batch_size": 0}, {"num_nodes": 0}):
        with pytest.raises(ValueError, match=next(iter(options))):
            SampledModel(None, sampled.sampler, **{"batch_size": 1, "num_nodes": 2, **options})


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("bad", [np.nan, np.inf])
def test_non_finite_policy_parameters_are_reported(kind, bad):
    sampled, model, root, keys = make()
    search = Search(SearchSettings(kind=kind, num_simulations=10), batch_size=3, num_actions=4)
    broken = root.prior_logits.copy()
    broken[1, 3] = bad
    roots, slots = sampled.roots(RootOutput(broken, root.value), keys)
    with pytest.raises(
        ValueError, match="row 1: the model returned non-finite values for the root"
    ):
        search.begin(roots, slots)
    roots, slots = sampled.roots(root, keys)
    search.begin(roots, slots)
    search.update(sampled.recurrent(search.select()))
    model.logits[:, 5] = bad
    with pytest.raises(ValueError, match="non-finite values: row 0, simulation 1"):
        search.update(sampled.recurrent(search.select()))
