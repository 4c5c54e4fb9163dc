"""Learning with seats depends neither on units nor on declared bounds."""

import re

import numpy as np
import pytest
import torch

import muzero
from muzero.algorithms.seats.inputs import SeatInputs
from muzero.algorithms.seats.network import FactoredHead
from muzero.config.environments import OpenSpielConfig
from muzero.envs.interface import with_interface
from muzero.envs.registry import describe_env, make_env, make_spec
from muzero.envs.seats import standardizes
from muzero.inference.local import LocalModel
from tests.seats.games import QUIET
from tests.seats.quirks import Gauges, quirk
from tests.seats.test_rewards_and_limits import builder_of
from tests.seats.test_runs import evaluated

UNITS = {
    "loose_bounds": {"bound": 1e6},
    "tiny": {"units": [1e-25, 1e-25]},
    "mixed": {"units": [1e-6, 1e6]},
    "offset": {"offset": 3000.0},
}


def frames_of(config):
    """Returns the frames of both seats in 64 games."""
    env = make_env(config, 64)
    return torch.tensor(np.concatenate([env.reset(0).frame, env.step(np.zeros(64, int)).frame]))


def network_with_statistics(**kwargs):
    config = quirk("Gauges", kwargs=kwargs)
    network, frames = builder_of(config).network(), frames_of(config)
    network.inputs.update(frames)
    with torch.no_grad():
        network.policy.weight.copy_(torch.linspace(-0.1, 0.1, 256).reshape(2, 128))
    return network, frames


@pytest.mark.parametrize("bfloat16", [False, True])
@pytest.mark.parametrize("name", UNITS)
def test_the_policy_is_the_same_in_any_units(name, bfloat16):
    (plain, seen), (network, frames) = (
        network_with_statistics(),
        network_with_statistics(**UNITS[name]),
    )
    expected = plain.predict(plain.represent(seen))[0].detach().numpy()
    model = LocalModel(network, batch_size=128, num_nodes=1, discount=1.0, bfloat16=bfloat16)
    assert expected.std(axis=0).min() > 0.1
    np.testing.assert_allclose(model.predict(frames.numpy()).prior_logits, expected, atol=0.04)
    with torch.autocast("cpu", torch.bfloat16, enabled=bfloat16):  # as in the learner
        torch.testing.assert_close(network.inputs(frames), plain.inputs(seen), atol=1e-3, rtol=0)


def test_moments_cover_all_batches_and_spare_flags_constants_and_padding():
    inputs, values = (
        SeatInputs(num_seats=2, num_features=3),
        torch.tensor([1001.0, 1002, 1003, 1006]),
    )
    frames = torch.zeros(4, 8)
    frames[:, 0], frames[0, 1], frames[:, 2], frames[:, 7] = values, 1.0, 0.3, 1.0
    frames[1:, 3] = values[:-1]
    inputs.update(frames[:1])
    inputs.update(frames[1:])
    expected, scores = frames.clone(), (values - values.mean()) / values.std(correction=0)
    expected[:, 0], expected[1:, 3], expected[:, 2], expected[:, 5] = scores, scores[:-1], 0.0, -1.0
    torch.testing.assert_close(inputs(frames), expected, atol=1e-4, rtol=0)


def test_only_new_runs_with_real_features_are_standardized():
    def spiel(game):
        return describe_env(OpenSpielConfig(game=game, name=game, seats=True))

    assert standardizes(spiel("universal_poker"))
    assert not standardizes(spiel("kuhn_poker"))
    assert not standardizes(with_interface(quirk("Gauges"), spec=None))


@pytest.mark.parametrize("unit", [1e-12, 1e-6, 1.0, 1e9])
def test_the_units_of_values_and_advantages_follow_the_rewards(unit):
    network = builder_of(quirk("Gauges")).network()
    network.moments[:] = torch.tensor([unit, unit**2, unit**2 / 4])
    assert network.return_std() / unit == pytest.approx(1.0, abs=2e-3)
    assert network.advantage_unit() / unit == pytest.approx(0.5)


@pytest.mark.parametrize(("size", "bins", "advised"), [(2, None, 3), (15, None, 2), (15, 3, 2)])
def test_the_advised_bins_are_accepted(size, bins, advised):
    with pytest.raises(ValueError, match=r"set env\.action_bins=\d") as raised:
        make_spec(quirk("Wide", kwargs={"size": size}, action_bins=bins))
    (bins,) = map(int, re.findall(r"env\.action_bins=(\d+)", str(raised.value)))
    spec = make_spec(quirk("Wide", kwargs={"size": size}, action_bins=bins))
    assert (bins, spec.num_actions) == (advised, advised**size)
    assert spec.action_factors == ((2,) * 15 if size == 15 else ())


def test_no_bins_are_advised_if_none_fit():
    with pytest.raises(ValueError, match=r"fewer choices") as raised:
        make_spec(quirk("Wide", kwargs={"size": 17}))
    assert "action_bins" not in str(raised.value)


def test_a_factored_head_adds_the_outputs_of_each_combinations_choices():
    head = FactoredHead(1, (2, 3))
    with torch.no_grad():
        head.bias.copy_(torch.tensor([0.0, 10, 1, 2, 3]))
    assert head(torch.zeros(1, 1)).tolist() == [[1, 2, 3, 11, 12, 13]]


@pytest.mark.slow
@pytest.mark.parametrize(
    "kwargs", [*UNITS.values(), {"reward": 1e-10}, {"reward": 1e8}], ids=lambda each: str(each)
)
def test_gauges_are_learned_in_any_units_under_bfloat16(tmp_path, kwargs):
    settings = [f"+env.kwargs.{key}={value}".replace(" ", "") for key, value in kwargs.items()]
    settings += ["learner.num_steps=120", "learner.batch_size=128", "replay.min_size=256"]
    settings += ["selfplay.segment_length=4", "learner.bfloat16=true", "search.bfloat16=true"]
    run = muzero.train(
        *QUIET, *settings, "evaluation.games=200", f"run_dir={tmp_path}/run", env=Gauges
    )
    # Random play is right half of the time.
    assert evaluated(run.folder, "self/mean_return")[-1] > 0.85 * kwargs.get("reward", 1.0)
