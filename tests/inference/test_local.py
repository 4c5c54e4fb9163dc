"""`LocalModel` compared with the training network in eval mode."""

import dataclasses

import numpy as np
import pytest
import torch

from mcts import Search, SearchSettings, Selection, run
from muzero.accel.inference.mlp import FusedMLP
from muzero.accel.inference.resnet import FusedResNet
from muzero.config.networks import MLPConfig, NetworkConfig, ResNetConfig
from muzero.inference import LocalModel
from muzero.inference.evaluators import ModuleEvaluator
from muzero.network import MuZeroNetwork, NetworkSpec
from tests.network.small import observations, trained

FLAT = NetworkSpec(observation_shape=(5,), num_actions=3)
BOARD = NetworkSpec(observation_shape=(2, 3, 4), num_actions=12, num_players=2)
TURNS = dataclasses.replace(BOARD, has_turn_head=True)
PICTURE = NetworkSpec(observation_shape=(2, 30, 36), observation_scale=0.25, num_actions=5)
SMALL = {
    "value_support_size": 5,
    "value_support_max": 4.0,
    "reward_support_size": 3,
    "reward_support_max": 1.0,
}
RESNET = {"num_channels": 8, "num_blocks": 1, "head_channels": 2, "head_hidden_size": 6, **SMALL}
MLP = {"latent_size": 20, "hidden_sizes": [16], **SMALL}
CASES = [
    (MLPConfig(**MLP), FLAT),
    (MLPConfig(**{**MLP, "hidden_sizes": [24, 16, 12]}, residual_dynamics=True), TURNS),
    (
        MLPConfig(**{**MLP, "value_support_size": 601}),
        dataclasses.replace(FLAT, observation_scale=0.1),
    ),
    (ResNetConfig(**RESNET), BOARD),
    (ResNetConfig(**RESNET, norm="group"), TURNS),
    (ResNetConfig(**RESNET, norm="none", downsample=2), TURNS),
    (MLPConfig(**MLP), dataclasses.replace(BOARD, action_factors=(2, 3, 2))),
    (MLPConfig(**{**MLP, "hidden_sizes": [24, 12]}, norm="batch"), TURNS),
    (MLPConfig(**MLP, norm="batch"), dataclasses.replace(BOARD, action_factors=(2, 3, 2))),
    (MLPConfig(**MLP, norm="batch", encoder="conv", num_channels=6, downsample=8), PICTURE),
    (ResNetConfig(**RESNET, downsample=4, stem="lean"), PICTURE),
    (ResNetConfig(**RESNET, downsample=16, stem="lean"), PICTURE),
    (ResNetConfig(**RESNET, downsample=4, value_prefix_size=5, value_prefix_steps=2), PICTURE),
]
DISCOUNT = 0.75


def evaluator_of(config: NetworkConfig) -> type:
    """Return the evaluator class expected for a float32 network on the CPU."""
    if isinstance(config, MLPConfig):
        return FusedMLP
    assert isinstance(config, ResNetConfig)
    is_plain = config.norm == "group" or config.value_prefix_size > 0
    return ModuleEvaluator if is_plain else FusedResNet


def model_of(network: MuZeroNetwork, batch_size: int = 6, **settings) -> LocalModel:
    options = {"num_nodes": 5, "discount": DISCOUNT, **settings}
    return LocalModel(network, batch_size=batch_size, **options)


def selections(spec: NetworkSpec, num_rows: int, seed: int = 0) -> list[Selection]:
    """Return four steps whose parents are sampled from the earlier nodes."""
    rng = np.random.default_rng(seed)
    return [
        Selection(
            np.arange(num_rows, dtype=np.int32),
            rng.integers(0, node, num_rows).astype(np.int32),
            rng.integers(0, spec.num_actions, num_rows).astype(np.int32),
            np.full(num_rows, node, np.int32),
        )
        for node in range(1, 5)
    ]


def assert_alike(mine, expected, rows=slice(None), **tolerance) -> None:
    """Assert that `mine` equals `expected` at `rows`, exactly unless a tolerance is given."""
    for name in ("reward", "discount", "prior_logits", "value"):
        if hasattr(expected, name):
            np.testing.assert_allclose(
                getattr(mine, name),
                getattr(expected, name)[rows],
                **{"rtol": 0.0, **tolerance},
                err_msg=name,
            )


@pytest.mark.parametrize(("config", "spec"), CASES)
def test_every_step_equals_the_training_network(config, spec):
    network = trained(config, spec)
    model = model_of(network)
    assert type(model.evaluator) is evaluator_of(config)
    close = {"rtol": 2e-4, "atol": 2e-5}
    with torch.no_grad():
        observation = observations(spec, 6)
        root = model.roots(observation)
        expected = network.initial_inference(torch.from_numpy(observation))
        np.testing.assert_allclose(root.prior_logits, expected.policy_logits, **close)
        value = network.value_support.decode(expected.value_logits)
        np.testing.assert_allclose(root.value, value, **close)

        latents = [expected.latent]
        for selection in selections(spec, 6):
            output = model.recurrent(selection)
            parents = torch.stack([latents[p][row] for row, p in enumerate(selection.parent)])
            expected = network.recurrent_inference(
                parents, torch.from_numpy(selection.action).long()
            )
            latents.append(expected.latent)
            reward = network.reward(parents, expected.reward_logits)
            value = network.value_support.decode(expected.value_logits)
            np.testing.assert_allclose(output.prior_logits, expected.policy_logits, **close)
            np.testing.assert_allclose(output.reward, reward, **close)
            np.testing.assert_allclose(output.value, value, **close)
            if spec.num_players == 1:
                discount = np.full(6, DISCOUNT)
            elif expected.turn_logit is None:
                discount = np.full(6, -DISCOUNT)
            else:
                discount = np.where(expected.turn_logit > 0, DISCOUNT, -DISCOUNT)
            np.testing.assert_array_equal(output.discount, discount.astype(np.float32))


@pytest.mark.parametrize(("config", "spec"), CASES)
@pytest.mark.parametrize("bfloat16", [False, True])
def test_outputs_do_not_depend_on_the_rest_of_the_batch(config, spec, bfloat16):
    """Compiled evaluators are bit-identical for any batch size; modules agree up to rounding."""
    num_rows = 70  # more than one chunk
    network = trained(config, spec)
    together = model_of(network, num_rows, bfloat16=bfloat16)
    alone = model_of(network, num_rows, bfloat16=bfloat16)
    is_exact = not isinstance(together.evaluator, ModuleEvaluator)
    tolerance = {"rtol": 0.1, "atol": 0.3} if bfloat16 else {"rtol": 1e-4, "atol": 1e-5}
    inside = {} if is_exact else tolerance
    shrinks = config.kind == "resnet" and config.downsample > 1

    observation = observations(spec, num_rows)
    root = together.roots(observation)
    rows = slice(33, 52)
    root_alone = alone.roots(observation[rows])
    assert_alike(root_alone, root, rows, **(tolerance if shrinks else inside))
    if shrinks:  # the representation runs in torch, whose summation order depends on the batch
        latents = together.latents(np.ones(num_rows, np.int32))[rows]
        alone.restore_latents(np.ones(19, np.int32), latents)
    for selection in selections(spec, num_rows):
        all_rows = together.recurrent(selection)
        places, *edges = (part[rows] for part in selection)
        some_rows = alone.recurrent(Selection(places - rows.start, *edges))
        assert_alike(some_rows, all_rows, rows, **inside)


@pytest.mark.parametrize(("config", "spec"), CASES[:4])
def test_thread_count_does_not_change_outputs(config, spec):
    num_rows = 150
    network = trained(config, spec)
    one, three = model_of(network, num_rows), model_of(network, num_rows, num_threads=3)
    for count in (num_rows, 100, 5):
        observation = observations(spec, count)
        np.testing.assert_array_equal(three.roots(observation).value, one.roots(observation).value)
        for selection in selections(spec, count):
            assert_alike(three.recurrent(selection), one.recurrent(selection))


@pytest.mark.parametrize(("config", "spec"), CASES)
def test_load_updates_weights_and_version(config, spec):
    old, new = trained(config, spec, 0), trained(config, spec, 5)
    model, fresh = model_of(old), model_of(new)
    assert model.version == 0
    state = {name: value.clone() for name, value in new.state_dict().items()}
    model.load(state, 17)
    observation = observations(spec, 6)
    assert model.version == 17
    assert_alike(model.roots(observation), fresh.roots(observation))
    for selection in selections(spec, 6):
        assert_alike(model.recurrent(selection), fresh.recurrent(selection))
    # The model shares no memory with the state dict or with its source network.
    for value in state.values():
        value.zero_()
    assert np.array_equal(model.values(observation), fresh.values(observation))
    assert np.array_equal(
        model_of(old).values(observation), model_of(trained(config, spec, 0)).values(observation)
    )


@pytest.mark.parametrize(("config", "spec"), CASES)
def test_values_accepts_any_batch_size_and_leaves_trees_unchanged(config, spec):
    model = model_of(trained(config, spec))
    observation = observations(spec, 6)
    root = model.roots(observation)
    selection = selections(spec, 6)[0]
    before = model.recurrent(selection).value.copy()
    many = observations(spec, 15, seed=1)
    values = model.values(many)
    for i in range(15):
        np.testing.assert_allclose(
            values[i], model.values(many[i : i + 1])[0], rtol=1e-4, atol=1e-5
        )
    assert np.array_equal(model.recurrent(selection).value, before)
    np.testing.assert_allclose(model.values(observation), root.value, rtol=1e-6)


def test_root_output_is_not_overwritten_by_later_calls():
    model = model_of(trained(MLPConfig(**MLP), FLAT))
    root = model.roots(observations(FLAT, 6))
    kept = root.value.copy()
    model.roots(observations(FLAT, 6, seed=9))
    assert np.array_equal(root.value, kept)


@pytest.mark.parametrize("dtype", [np.uint8, np.bool_, np.float32, np.float64])
def test_observation_dtype_does_not_change_values(dtype):
    for config, spec in (CASES[0], CASES[3]):
        model = model_of(trained(config, spec))
        observation = observations(spec, 4) > 1.0
        expected = model.values(observation.astype(np.float32))
        assert np.array_equal(model.values(observation.astype(dtype)), expected)
        view = np.repeat(observation.astype(dtype), 2, axis=0)[::2]
        view.setflags(write=False)
        assert np.array_equal(model.values(view), expected)


@pytest.mark.parametrize(("config", "spec"), CASES)
def test_bfloat16_is_close(config, spec):
    network = trained(config, spec)
    exact, rough = model_of(network), model_of(network, bfloat16=True)
    observation = observations(spec, 6)
    values = exact.roots(observation).value
    np.testing.assert_allclose(rough.roots(observation).value, values, atol=0.3, rtol=0.1)
    for selection in selections(spec, 6):
        a, b = exact.recurrent(selection), rough.recurrent(selection)
        assert b.reward.dtype == b.prior_logits.dtype == b.value.dtype == np.float32
        np.testing.assert_allclose(b.prior_logits, a.prior_logits, atol=0.5)
        np.testing.assert_allclose(b.reward, a.reward, atol=0.3)


@pytest.mark.parametrize(("config", "spec"), CASES[3:5])
def test_search_with_too_many_nodes_raises(config, spec):
    """Compiled networks would otherwise write past the end of the latent cache."""
    model = model_of(trained(config, spec), num_nodes=5)
    legal = np.ones((6, spec.num_actions), bool)
    for num_simulations in (4, 5):
        settings = SearchSettings(num_simulations=num_simulations)
        search = Search(settings, batch_size=6, num_actions=spec.num_actions)
        root = model.roots(observations(spec, 6))
        if num_simulations == 4:
            run(search, model, root, legal)
            continue
        with pytest.raises(ValueError, match=r"room for 5 nodes.*num_nodes = num_simulations"):
            run(search, model, root, legal)


def test_invalid_sizes_raise():
    network = trained(MLPConfig(**MLP), FLAT)
    with pytest.raises(ValueError, match="exceed this model's batch_size 6"):
        model_of(network).roots(observations(FLAT, 7))
    with pytest.raises(ValueError, match=r"shape \[4\]; the network expects \[5\]"):
        model_of(network).roots(np.zeros((2, 4), np.float32))
    sizes = {"batch_size": 1, "num_nodes": 2, "discount": 1.0}
    for name in ("discount", "batch_size", "num_nodes", "num_threads"):
        with pytest.raises(ValueError, match=f"{name} is 0"):
            LocalModel(network, **{**sizes, name: 0})


@pytest.mark.parametrize(("config", "spec"), CASES)
def test_recurrent_accepts_any_subset_of_trees(config, spec):
    """As trees finish one after another, the search evaluates fewer and fewer of them."""
    network = trained(config, spec)
    whole, ragged = model_of(network), model_of(network)
    for model in (whole, ragged):
        model.roots(observations(spec, 6))
    rows = np.arange(6)
    for selection, ended in zip(selections(spec, 6), (4, 1, 5, 0), strict=True):
        rows = rows[rows != ended]
        output = ragged.recurrent(Selection(*(part[rows] for part in selection)))
        assert_alike(output, whole.recurrent(selection), rows, rtol=1e-4, atol=1e-5)


@pytest.mark.parametrize("kind", ["puct", "gumbel"])
@pytest.mark.parametrize("bfloat16", [False, True])
@pytest.mark.parametrize("config", [MLPConfig(**MLP), ResNetConfig(**RESNET)])
def test_move_nodes_keeps_latents_across_consecutive_searches(config, bfloat16, kind):
    model = model_of(trained(config, BOARD), num_nodes=21, bfloat16=bfloat16)
    settings = SearchSettings(kind=kind, num_simulations=20)
    search = Search(settings, batch_size=6, num_actions=12)
    rng = np.random.default_rng(0)
    everything = np.full(6, 21)
    num_kept = 0
    for move in range(5):
        legal = rng.random((6, 12)) < 0.6
        legal[:, move] = True
        root = model.roots(observations(BOARD, 6, seed=move))
        output = run(search, model, root, legal, kept=move > 0)
        actions = output.best_action.copy()
        actions[move] = -1
        before = model.latents(everything).reshape(6, 21, -1)
        kept = search.keep_subtrees(actions)
        model.move_nodes(kept.source, kept.num_nodes)
        after = model.latents(everything).reshape(6, 21, -1)
        for row, count in enumerate(kept.num_nodes):
            np.testing.assert_array_equal(after[row, :count], before[row, kept.source[row, :count]])
            np.testing.assert_array_equal(after[row, count:], before[row, count:])
        num_kept += (kept.source > np.arange(21)).sum()
    assert num_kept > 50
