"""Batches of frame indices give the same inputs as stacked batches, on the CPU and on a GPU."""

import pickle

import numpy as np
import pytest
import torch

from muzero.config.replay import ReplayConfig, TargetsConfig
from muzero.envs.base import EnvSpec
from muzero.learner.device.transfer import FrameMirror, make_mirror, to_device
from muzero.learner.target import bootstrap_arrays
from muzero.replay import ReplayBuffer
from muzero.runtime.replicas.lockstep import take_rows
from tests.device import simulated
from tests.device.gpu import GPU, needs_simulation
from tests.replay.test_buffer import image_segment

FRAME_SHAPE = (3, 32, 32)


def image_spec(dtype=np.uint8, num_stacked_frames=4) -> EnvSpec:
    return EnvSpec(
        name="images",
        frame_shape=FRAME_SHAPE,
        frame_dtype=np.dtype(dtype),
        num_stacked_frames=num_stacked_frames,
        num_actions=3,
    )


def make_buffer(spec: EnvSpec, frame_format: str) -> ReplayBuffer:
    buffer = ReplayBuffer(
        spec,
        ReplayConfig(capacity=50, min_size=1),
        TargetsConfig(discount=0.9, td_steps=3, bootstrap="target_network"),
        num_unroll_steps=3,
        with_next_observation=True,
        batch_size=8,
        insert_quantum=1,
        generator=np.random.default_rng(0),
    )
    buffer.storage.frame_format = frame_format
    return buffer


def observations(batch) -> dict:
    following = batch.next_observation.swapaxes(0, 1)
    return {"root": batch.observation, "next": following, **bootstrap_arrays(batch, 8)}


@pytest.mark.parametrize(("dtype", "stack"), [(np.uint8, 4), (np.float32, 1), (np.bool_, 2)])
@pytest.mark.parametrize(
    ("device", "frame_format", "is_mirrored"),
    [
        ("cpu", "indexed", False),
        ("cpu", "distinct", False),
        pytest.param(GPU, "indexed", True, marks=pytest.mark.gpu),
        pytest.param(GPU, "indexed", False, marks=pytest.mark.gpu),
        pytest.param(GPU, "distinct", False, marks=pytest.mark.gpu),
    ],
)
def test_formats_agree_through_wraparound_and_restore(
    device, frame_format, is_mirrored, dtype, stack
):
    spec, rng, device = image_spec(dtype, stack), np.random.default_rng(1), torch.device(device)
    plain, lazy = make_buffer(spec, "stacked"), make_buffer(spec, frame_format)
    mirror = FrameMirror(lazy.storage, device) if is_mirrored else None

    def compare() -> None:
        expected = observations(plain.sample(8))
        tensors = to_device(observations(lazy.sample(8)), device, mirror)
        assert tensors.keys() == expected.keys()
        for name, tensor in tensors.items():
            np.testing.assert_array_equal(tensor.cpu().numpy(), expected[name], strict=True)

    saved = None
    for lengths in ([17], [19], [18], [], [15, 16, 17, 18]):
        for segment in [image_segment(spec, rng, length) for length in lengths]:
            plain.add(segment)
            lazy.add(segment)
        compare()
        saved = saved or pickle.dumps(plain.state())
    for buffer in (plain, lazy):
        buffer.restore(*pickle.loads(saved))
    compare()


def test_a_distinct_batch_pickles_each_frame_once_and_can_be_split():
    spec, rng = image_spec(), np.random.default_rng(1)
    buffer = make_buffer(spec, "distinct")
    buffer.add(image_segment(spec, rng, 20))
    batch = buffer.sample(8)
    expected = np.asarray(batch.next_observation)
    for _ in range(3):  # overwrites the sampled frames
        buffer.add(image_segment(spec, rng, 20))
    message = pickle.dumps(batch)
    assert len(message) < 24 * np.prod(FRAME_SHAPE)
    part = take_rows(pickle.loads(message), np.array([1, 5]))
    np.testing.assert_array_equal(part.next_observation, expected[[1, 5]])


@pytest.mark.gpu
@needs_simulation
@pytest.mark.parametrize(("setting", "num_frames"), [(None, 0), (False, 20)])
def test_frames_are_uploaded_at_most_once(setting, num_frames):
    spec, device = image_spec(), torch.device(GPU)
    buffer = make_buffer(spec, "indexed")
    buffer.add(image_segment(spec, np.random.default_rng(1), 20))
    mirror = make_mirror(buffer.storage, device, setting)
    for _ in range(2):
        simulated.counts.clear()
        to_device(observations(buffer.sample(8)), device, mirror)
    assert simulated.counts["upload_bytes"] < (num_frames + 2) * np.prod(FRAME_SHAPE)
    assert simulated.counts["pageable_bytes"] == simulated.counts["syncs"] == 0


@pytest.mark.gpu
def test_frames_that_do_not_fit_stay_on_the_host(monkeypatch):
    storage = make_buffer(image_spec(), "indexed").storage
    free = 2 * storage.columns["frame"].nbytes
    monkeypatch.setattr(torch.cuda, "mem_get_info", lambda device: (free, free))
    assert make_mirror(storage, torch.device(GPU), None) is None
    assert make_mirror(storage, torch.device(GPU), True) is not None
