"""The kernel of the `glimpse` encoder against its PyTorch modules."""

import copy

import pytest
import torch

from muzero.accel.training import glimpses
from muzero.accel.training.apply import TrainingKernels
from muzero.network import NetworkSpec
from muzero.network.encoders.glimpse_stem import GlimpseStem
from muzero.network.encoders.observation import ObservationEncoder

CASES = {
    "Atari on a CPU": ((2, 64, 64), 2),
    "more pixels than centers, four frames": ((4, 84, 70), 4),
    "one color frame": ((3, 56, 33), 1),
    "two color frames, smaller than a glimpse": ((6, 9, 7), 2),
}


def make(shape, num_frames):
    """Returns an encoder and a batch whose first image does not change between frames."""
    torch.manual_seed(0)
    stem = GlimpseStem(shape, num_frames, 8, 8).to(memory_format=torch.channels_last)
    spec = NetworkSpec(observation_shape=shape, observation_scale=1 / 255, num_actions=2)
    images = torch.randint(256, (17, *shape), dtype=torch.uint8)
    images[::8] = images[::8, : shape[0] // num_frames].repeat(1, num_frames, 1, 1)
    return ObservationEncoder(spec, stem, stem.num_outputs), images


@pytest.fixture
def calls(monkeypatch):
    made, look = [], glimpses.look
    monkeypatch.setattr(glimpses, "look", lambda *arguments: made.append(look(*arguments)))
    return made


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
@pytest.mark.parametrize("training", [True, False])
def test_features_gradients_and_statistics_match_pytorch(case, training, calls):
    plain, images = make(*case)
    plain(images // 2)
    fused = copy.deepcopy(plain.train(training))
    expected = plain(images)
    with TrainingKernels(fused).applied():
        found = fused(images)
    assert len(calls) == 1
    torch.testing.assert_close(found, expected, atol=1e-4, rtol=1e-4)
    torch.testing.assert_close(fused.state_dict(), plain.state_dict())
    for features in (found, expected):
        features.square().mean().backward()
    for own, other in zip(fused.parameters(), plain.parameters(), strict=True):
        torch.testing.assert_close(own.grad, other.grad, atol=1e-5, rtol=1e-3)


@pytest.mark.parametrize("hooked", ["", "foreground", "glimpses"])
def test_hook_on_a_replaced_layer_still_runs(hooked, calls):
    (encoder, images), seen = make((2, 16, 16), 2), []
    encoder.layers.get_submodule(hooked).register_forward_hook(lambda *_: seen.append(1))
    with TrainingKernels(encoder).applied():
        encoder(images)
    assert (seen, calls) == ([1], [])


def test_float_images_stay_on_pytorch(calls):
    encoder, images = make((2, 16, 16), 2)
    expected = encoder.eval()(images.float())
    with TrainingKernels(encoder).applied():
        assert torch.equal(encoder(images.float()), expected)
    assert not calls
