"""Action samplers: random streams, reference implementations, densities and invalid input."""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from scipy import stats

from mcts.counter_random import bits, draw_keys, uniform
from mcts.sampled_box import SquashedGaussianSampler
from mcts.sampled_categories import CategoricalSampler, FactoredSampler
from mcts.threads import RowThreads
from tests.oracles.plain_sampling import sample_box, sample_categories, uniforms
from tests.oracles.sampled_cases import draw, keys_of, spread

TWO_THREADS = RowThreads(2, min_rows_per_thread=1)


def test_streams_are_splitmix64():
    # The first outputs of the reference implementation for seed 1234567.
    expected = [
        6457827717110365317,
        3203168211198807973,
        9817491932198370423,
        4593380528125082431,
        16408922859458223821,
    ]
    assert [int(bits(np.uint64(1234567), index)) for index in range(5)] == expected
    assert uniform(np.uint64(1234567), 0) == pytest.approx(expected[0] / 2**64, abs=1e-15)


def test_no_two_nodes_or_keys_share_their_draws():
    numbers = [[next(stream) for _ in range(400)] for stream in
               (uniforms(key, node) for key in (1, 2, 3) for node in range(30))]  # fmt: skip
    correlation = np.corrcoef(numbers)
    np.fill_diagonal(correlation, 0)
    assert np.abs(correlation).max() < 5 / np.sqrt(400)
    assert stats.kstest(np.ravel(numbers), "uniform").pvalue > 1e-3


@settings(max_examples=150)
@given(
    st.lists(st.integers(1, 6), min_size=1, max_size=3),
    st.integers(1, 25),
    st.sampled_from([0.5, 1.0, 2.5, np.inf]),
    st.sampled_from([0.0, 0.3, 1.0]),
    st.integers(0, 3),
    st.booleans(),
    st.integers(0, 2**32 - 1),
)
def test_factored_sampler_matches_reference_implementation(
    num_bins, num_samples, temperature, share, node, is_masked, seed
):
    rng = np.random.default_rng(seed)
    sampler = FactoredSampler(num_bins, num_samples, temperature=temperature, flat_share=share)
    keys = draw_keys(rng, 3)
    bounds = np.cumsum(num_bins)[:-1]
    logits = rng.normal(size=(3, sum(num_bins))) * 3
    logits[rng.random(logits.shape) < 0.2] = -np.inf
    legal = rng.random(logits.shape) < 0.6
    for row in range(3):  # every factor has a legal category with a finite logit
        for part, mask in zip(
            np.split(logits[row], bounds), np.split(legal[row], bounds), strict=True
        ):
            sure = rng.integers(len(part))
            part[sure], mask[sure] = 0.3, True
    mask = legal if is_masked else None
    actions, _, slots = draw(sampler, logits, keys, mask, node=node, threads=TWO_THREADS)
    for row in range(3):
        mask = legal[row] if is_masked else np.ones_like(legal[row])
        prior = sample_categories(
            [part.tolist() for part in np.split(logits[row], bounds)],
            [part.tolist() for part in np.split(mask, bounds)],
            int(keys[row]),
            node,
            num_samples,
            temperature,
            0 if temperature == 1 else round(share * num_samples),
        )
        count = len(prior)
        assert [tuple(action) for action in actions[row, :count].tolist()] == list(prior)
        np.testing.assert_allclose(np.exp(slots[row, :count]), list(prior.values()), rtol=1e-9)
        assert (slots[row, count:] == -np.inf).all()


def test_equal_sample_counts_give_bitwise_equal_priors():
    _, _, slots = draw(
        CategoricalSampler(1000, 20),
        np.random.default_rng(4).normal(size=(50, 1000)),
        keys_of(5, 50),
        dtype=np.float32,
    )
    assert set(np.unique(slots)) <= {-np.inf, *np.float32(np.log(np.arange(1, 21) / 20))}


def test_sampled_prior_is_on_average_the_policy():
    """`E[beta_hat / beta * pi] = pi` for every beta.

    Counting the policy twice would give `pi^2`.
    """
    pi = np.array([0.6, 0.25, 0.1, 0.05])
    num_rows = 4000
    parameters = np.repeat(np.log(pi)[None], num_rows, axis=0)
    for share, temperature in ((0.0, 1.0), (1.0, 3.0), (0.5, np.inf)):
        sampler = CategoricalSampler(4, 16, temperature=temperature, flat_share=share)
        actions, log_weights, slots = draw(sampler, parameters, keys_of(7, num_rows))
        mean = spread(actions, np.exp(slots), 4).mean(axis=0)
        np.testing.assert_allclose(mean, pi, atol=0.01)
        # The mistake to guard against: weighting by the policy again after sampling from it.
        twice = spread(actions, np.exp(log_weights + 2 * np.log(pi[actions[..., 0]])), 4)
        assert np.abs((twice / twice.sum(axis=1, keepdims=True)).mean(axis=0) - pi).max() > 0.1


def test_category_density_by_hand():
    sampler = FactoredSampler([2, 3], 1)
    parameters = np.log([[0.25, 0.75, 0.2, 0.3, 0.5]])
    actions = np.array([[[1, 0], [0, 2]]])
    density = np.exp(sampler.log_density(parameters, actions))
    np.testing.assert_allclose(density, [[0.15, 0.125]])
    legal = np.array([[True, True, True, False, True]])
    masked = np.exp(sampler.log_density(parameters, np.array([[[1, 0], [0, 1]]]), legal))
    np.testing.assert_allclose(masked, [[0.75 * 2 / 7, 0]])


def test_illegal_actions_may_have_dominant_or_non_finite_logits():
    logits = np.array([[5.0, -1e9, -1e9, 9.0], [np.nan, 0.0, 0.0, np.inf]])
    legal = np.array([[False, True, True, False]] * 2)
    actions, _, slots = draw(CategoricalSampler(4, 4000), logits, keys_of(16, 2), legal)
    for row in range(2):
        assert actions[row, :2, 0].tolist() == [1, 2]
        np.testing.assert_allclose(np.exp(slots[row, :2]), 0.5, atol=0.05)
        assert (slots[row, 2:] == -np.inf).all()


def test_every_factor_needs_a_legal_category_with_a_finite_logit():
    logits = np.zeros((3, 5))
    logits[1, 2:] = -np.inf
    logits[2, 2:4] = -np.inf
    legal = np.ones((3, 5), bool)
    sampler = FactoredSampler([2, 3], 5)
    _, _, slots = draw(sampler, logits, keys_of(17, 3), legal)
    assert np.isnan(slots).all(axis=1).tolist() == [False, True, False]
    legal[2, 4] = False
    _, _, slots = draw(sampler, logits, keys_of(17, 3), legal)
    assert np.isnan(slots).all(axis=1).tolist() == [False, True, True]


@settings(max_examples=60)
@given(
    st.integers(1, 4),
    st.integers(1, 25),
    st.sampled_from([0.0, 0.5, 1.0]),
    st.sampled_from([0.5, 3.0]),
    st.integers(0, 3),
    st.integers(0, 2**32 - 1),
)
def test_gaussian_sampler_matches_reference_implementation(
    num_dims, num_samples, share, std_factor, node, seed
):
    rng = np.random.default_rng(seed)
    low = rng.uniform(-3, 1, num_dims)
    high = low + rng.uniform(0.5, 4, num_dims)
    sampler = SquashedGaussianSampler(
        low, high, num_samples, wide_share=share, std_factor=std_factor
    )
    mean, log_std = rng.normal(size=(2, 3, num_dims))
    keys = draw_keys(rng, 3)
    parameters = np.concatenate([mean, log_std], axis=1)
    actions, _, slots = draw(sampler, parameters, keys, node=node, threads=TWO_THREADS)
    assert ((actions >= low - 1e-6) & (actions <= high + 1e-6)).all()
    for row in range(3):
        samples = sample_box(
            mean[row], np.exp(log_std[row]), low, high, int(keys[row]), node, num_samples,
            round(share * num_samples), std_factor,
        )  # fmt: skip
        merged = {}
        for action, weight in samples:
            action = tuple(np.float32(action).tolist())
            merged[action] = merged.get(action, 0.0) + weight
        count = (slots[row] > -np.inf).sum()
        # Equal up to rounding: the reference sums in a different order, and float32 may round the
        # other way.
        assert abs(count - len(merged)) <= 1
        if count == len(merged):
            np.testing.assert_allclose(actions[row, :count], list(merged), atol=1e-6)
            np.testing.assert_allclose(np.exp(slots[row, :count]), list(merged.values()), rtol=1e-8)
        assert np.exp(slots[row]).sum() == pytest.approx(sum(merged.values()))


def test_gaussian_density_matches_torch_transformed_normal():
    torch = pytest.importorskip("torch")
    low, high = np.array([-2.0, 0.0, -1.0]), np.array([1.0, 5.0, 1.0])
    sampler = SquashedGaussianSampler(low, high, 4)
    rng = np.random.default_rng(10)
    parameters = rng.normal(size=(7, 6))
    actions = rng.uniform(low + 0.01, high - 0.01, size=(7, 4, 3))
    distributions = torch.distributions
    for row in range(7):
        mean, log_std = torch.tensor(parameters[row]).split(3)
        policy = distributions.TransformedDistribution(
            distributions.Normal(mean, log_std.exp()),
            [
                distributions.TanhTransform(),
                distributions.AffineTransform(
                    torch.tensor((low + high) / 2), torch.tensor((high - low) / 2)
                ),
            ],
        )
        expected = policy.log_prob(torch.tensor(actions[row])).sum(dim=-1)
        actual = sampler.log_density(parameters[row : row + 1], actions[row : row + 1])[0]
        np.testing.assert_allclose(actual, expected.numpy(), rtol=1e-6)


def test_saturated_actions_are_one_slot_with_their_weights_added():
    sampler = SquashedGaussianSampler([-1.0], [1.0], 32, wide_share=0.5, std_factor=3.0)
    parameters = np.array([[6.0, np.log(4.0)]])
    actions, _, slots = draw(sampler, parameters.repeat(3000, axis=0), keys_of(13, 3000))
    used = slots > -np.inf
    for row in range(20):
        distinct = actions[row, used[row], 0]
        assert len(np.unique(distinct)) == len(distinct)
    at_bound = used & (actions[..., 0] == np.float32(1 - 1e-6))
    assert (at_bound.sum(axis=1) == 1).mean() > 0.99
    # The action at the bound gets the mass of all saturated samples, not the density there.
    mass = np.where(at_bound, np.exp(slots), 0).sum(axis=1).mean()
    assert mass == pytest.approx(stats.norm.sf(np.arctanh(1 - 1e-6), 6, 4), rel=0.02)


def test_weight_times_density_is_the_prior():
    rng = np.random.default_rng(11)
    box = SquashedGaussianSampler([-2.0, 0.0], [2.0, 1.0], 16, wide_share=0.5)
    joint = FactoredSampler([3, 5], 16, temperature=2.0, flat_share=0.5)
    legal = np.tile([True, True, False, True, False, True, True, False], (20, 1))
    for sampler, mask in ((box, None), (joint, None), (joint, legal)):
        parameters = rng.normal(size=(20, sampler.num_parameters)) * 0.5
        actions, log_weights, slots = draw(sampler, parameters, keys_of(12, 20), mask)
        used = slots > -np.inf
        density = sampler.log_density(parameters, actions, mask)
        np.testing.assert_allclose((log_weights + density)[used], slots[used], atol=1e-6)


@pytest.mark.parametrize("bad", [np.nan, np.inf])
def test_non_finite_policy_parameters_give_nan_logits(bad):
    logits = np.zeros((3, 4))
    logits[1, 2] = bad
    _, _, slots = draw(CategoricalSampler(4, 5), logits, keys_of(17, 3))
    assert np.isnan(slots).all(axis=1).tolist() == [False, True, False]
    parameters = np.zeros((3, 2))
    for position in (0, 1):
        parameters[1] = 0
        parameters[1, position] = bad
        _, _, slots = draw(SquashedGaussianSampler([0.0], [1.0], 5), parameters, keys_of(17, 3))
        assert np.isnan(slots).all(axis=1).tolist() == [False, True, False]


def test_row_without_legal_category_is_reported():
    legal = np.ones((3, 5), bool)
    legal[2, 2:] = False
    with pytest.raises(ValueError, match="row 2, factor 1: no legal action"):
        FactoredSampler([2, 3], 4).check_legal(legal)
    with pytest.raises(ValueError, match="row 1: no legal action"):
        CategoricalSampler(2, 4).check_legal(np.array([[True, False], [False, False]]))
    with pytest.raises(ValueError, match="a box has no illegal actions"):
        SquashedGaussianSampler([0.0], [1.0], 4).check_legal(np.zeros((1, 2), bool))


@pytest.mark.parametrize(
    ("make", "named"),
    [
        (lambda: CategoricalSampler(0, 4), "num_actions=0"),
        (lambda: CategoricalSampler(4, 0), "num_samples=0"),
        (lambda: CategoricalSampler(4, 4, temperature=0.0), "temperature=0.0"),
        (lambda: CategoricalSampler(4, 4, temperature=float("nan")), "temperature=nan"),
        (lambda: CategoricalSampler(4, 4, flat_share=1.5), "flat_share=1.5"),
        (lambda: FactoredSampler([], 4), r"num_bins=\[\]"),
        (lambda: FactoredSampler([3, 0], 4), r"num_bins=\[3, 0\]"),
        (lambda: SquashedGaussianSampler([0.0], [0.0], 4), "low below high"),
        (lambda: SquashedGaussianSampler([0.0], [np.inf], 4), "finite bounds"),
        (lambda: SquashedGaussianSampler([0.0], [1.0, 2.0], 4), "one number per dimension"),
        (lambda: SquashedGaussianSampler([0.0], [1.0], 4, std_factor=0.0), "std_factor=0.0"),
        (lambda: SquashedGaussianSampler([0.0], [1.0], 4, wide_share=-0.1), "wide_share=-0.1"),
    ],
)
def test_invalid_sampler_settings_are_reported(make, named):
    with pytest.raises(ValueError, match=named):
        make()
