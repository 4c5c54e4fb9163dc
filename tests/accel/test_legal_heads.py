"""The kernel for the legal moves computes what the network's modules do."""

import numpy as np
import pytest
import torch

from muzero.inference.local import LocalModel
from tests.train.test_boards import builder
from tests.train.test_long_games import random_moves

pytestmark = pytest.mark.medium


def randomized(network):
    rng = torch.Generator().manual_seed(0)
    for name, tensor in network.state_dict().items():
        if tensor.is_floating_point():
            noise = 0.03 * torch.randn(tensor.shape, generator=rng)
            tensor += noise.abs() if name.endswith("running_var") else noise
    return network


def models_and_inputs(game):
    """The first model has loaded its weights after it was built."""
    command = f"env=open_spiel env.game={game}"
    network = builder(command).network()
    options = {"batch_size": 8, "num_nodes": 1, "discount": 1.0}
    model = LocalModel(network, **options)
    model.load(randomized(network).state_dict(), 1)
    seen = random_moves(command, 4, size=3)[0].numpy()
    legal = np.random.default_rng(0).random((len(seen), network.spec.num_actions)) < 0.7
    legal[:, -1] = True  # a pass, or castling
    return model, LocalModel(network, backend="torch", **options), seen, legal


@pytest.mark.parametrize(
    ("game", "skips"),
    [
        ("chess", True),
        ("checkers", True),
        ("othello", True),
        ("connect_four network.norm=none network.plane_sums=false", True),
        ("tic_tac_toe network.global_pooling=false", False),
        ("ultimate_tic_tac_toe", False),
    ],
)
def test_outputs_equal_those_of_the_modules(game, skips):
    model, plain, seen, legal = models_and_inputs(game)
    assert model.evaluator.skips_illegal == skips
    found = model.predict_legal(seen, legal)
    expected = plain.predict(seen)
    assert expected.prior_logits.std() > 1e-3 and expected.value.std() > 1e-4
    masked = np.where(legal, expected.prior_logits, -np.inf)
    np.testing.assert_allclose(found.prior_logits, masked, atol=5e-4, rtol=1e-4)
    np.testing.assert_allclose(found.value, expected.value, atol=1e-4)


def test_positions_do_not_affect_each_other_and_nan_reaches_the_value():
    model, _, seen, legal = models_and_inputs("chess")
    alone = model.predict_legal(seen[5:6], legal[5:6])
    seen[1, 0, 2, 2] = np.nan
    found = model.predict_legal(seen, legal)
    assert np.array_equal(found.prior_logits[5], alone.prior_logits[0])
    assert np.flatnonzero(np.isnan(found.value)).tolist() == [1]
    with pytest.raises(ValueError, match="masks have the shape"):
        model.predict_legal(seen, legal[:, 1:])
