"""Minari datasets, compared with the run's own environment."""

import sys
from dataclasses import replace

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

from muzero.data.accounting import Change
from muzero.data.dataset import Dataset
from muzero.data.recorded_actions import trainer_actions
from muzero.envs.gym.actions import GymActions
from muzero.envs.gym.batched import episode_seed
from muzero.envs.interface import with_interface
from muzero.envs.registry import make_env, make_spec
from muzero.runtime.assembly.samples import with_samples
from tests.data.records import collect, configure, read

SEED = episode_seed(0, 0, 0)
# Minari's collector leaves its temporary directories to the garbage collector.
pytestmark = pytest.mark.filterwarnings("ignore::ResourceWarning")


class Duel(gymnasium.Env):
    """Two players, masks, an image and a target in `info`."""

    observation_space = spaces.Dict(
        image=spaces.Box(0, 255, (4, 4, 3), np.uint8), count=spaces.Box(0.0, 100.0, (1,))
    )
    action_space = spaces.Discrete(3, start=1)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.count = 0
        return self._observe()

    def step(self, action):
        self.count += 1
        observation, info = self._observe()
        return observation, float(action), self.count == 5, False, info

    def _observe(self):
        image = self.np_random.integers(256, size=(4, 4, 3), dtype=np.uint8)
        mask = np.array([1, 1, self.count % 2], np.int8)
        info = {"action_mask": mask, "to_play": self.count % 2, "left": 5.0 - self.count}
        return {"image": image, "count": np.array([self.count], np.float32)}, info


DUEL = ("env.id=Duel", f"env.factory={__name__}:Duel", "env.num_players=2", "targets.discount=0.5")


def assert_matches_environment(config) -> None:
    (segment,) = read(config)
    env = make_env(config.env, 1)
    step = env.reset(0)
    for index in range(segment.count):
        np.testing.assert_allclose(segment.frame[index], step.frame[0], atol=1e-5)
        assert segment.legal[index].tolist() == step.legal[0].tolist()
        assert segment.to_play[index] == step.to_play[0]
        step = env.step(segment.action[index : index + 1])
        assert segment.reward[index] == pytest.approx(step.reward[0], abs=1e-5)
        assert segment.info[index].tolist() == ([] if step.info is None else step.info[0].tolist())
    assert step.terminated[0] == (len(segment) == segment.count) != step.truncated[0]
    if step.truncated[0]:
        np.testing.assert_allclose(segment.frame[-1], step.final_frame[0], atol=1e-5)


def test_continuous_episode_is_scaled_normalized_and_truncated() -> None:
    path = collect(gymnasium.make("Pendulum-v1", max_episode_steps=12), [SEED])
    config = configure(
        path,
        *("env.id=Pendulum-v1", "env.reward_scale=0.1", "env.max_episode_steps=12"),
        *("env.previous_action=true", "targets.discount=0.9"),
    )
    statistics = {"mean": [0.1, 0.2, 0.3, 0.0], "std": [2.0, 3.0, 4.0, 1.0]}
    assert_matches_environment(
        replace(config, env=with_interface(config.env, normalization=statistics))
    )


def test_held_actions_become_one_step_with_action_repeat() -> None:
    path = collect(gymnasium.make("CartPole-v1"), [SEED], lambda step: step // 3 % 2)
    settings = ("env.id=CartPole-v1", "targets.discount=0.9")
    assert_matches_environment(configure(path, *settings, "env.action_repeat=3"))
    with pytest.raises(ValueError, match=r"episode 0: step 3: .* set env.action_repeat=1"):
        read(configure(path, *settings, "env.action_repeat=2"))


def test_masks_players_images_and_info_are_kept() -> None:
    path = collect(Duel(), [SEED], lambda step: 1 + step % 2, record_infos=True)
    config = configure(path, *DUEL, "env.info_keys=[left]")
    assert_matches_environment(config)
    assert read(config)[0].root_value.tolist() == [0.0625, 1.875, 0.25, 1.5, 1.0]
    with pytest.raises(ValueError, match="record_infos=True"):
        read(configure(collect(Duel(), [SEED], lambda step: 1), *DUEL))


def test_mismatches_are_explained(caplog: pytest.LogCaptureFixture) -> None:
    path = collect(gymnasium.make("CartPole-v1"), [0])
    with pytest.raises(ValueError, match=r"recorded in CartPole-v1, but .* env.id=Acrobot-v1"):
        read(configure(path, "env.id=Acrobot-v1", "targets.discount=0.9"))
    with pytest.raises(ValueError, match=r"does not fit env.id=Duel: it has observations of Box"):
        read(configure(path, *DUEL))
    with pytest.raises(ValueError, match="needs a Gymnasium environment"):
        read(configure(path, "env=tictactoe"))


def test_other_rules_are_rejected_unless_the_command_states_them() -> None:
    path = collect(gymnasium.make("CartPole-v1", sutton_barto_reward=True), [0])
    settings = ("env.id=CartPole-v1", "targets.discount=0.9")
    with pytest.raises(ValueError, match=r"Add env\.kwargs\.sutton_barto_reward"):
        read(configure(path, *settings))
    for value in ("true", "false"):
        assert read(configure(path, *settings, f"env.kwargs.sutton_barto_reward={value}"))


def test_invalid_episode_is_reported_or_skipped() -> None:
    h5py = pytest.importorskip("h5py")
    path = collect(gymnasium.make("CartPole-v1"), [0, 1, 2, 3])
    with h5py.File(path / "data" / "main_data.hdf5", "a") as file:
        file["episode_1/observations"][4, 2] = np.nan
        del file["episode_2/rewards"]
    settings = ("env.id=CartPole-v1", "targets.discount=0.9")
    with pytest.raises(ValueError, match=r"data, episode 1: step 4: observation\[2\] is NaN"):
        read(configure(path, *settings))
    assert len(read(configure("tests/data0-v0", *settings, "data.skip_invalid=true"))) == 2


def test_missing_extra_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    config = configure(collect(Duel(), [0], lambda step: 1), *DUEL)
    monkeypatch.setitem(sys.modules, "minari", None)
    with pytest.raises(ValueError, match=r"pip install .\.\[minari\]"):
        read(config)


@pytest.mark.parametrize(
    ("space", "bins"),
    [
        (spaces.Discrete(4, start=-1), None),
        (spaces.Discrete(1), None),
        (spaces.MultiDiscrete([3, 4], start=[1, 0]), None),
        (spaces.MultiDiscrete([50, 60]), None),
        (spaces.Box(-3.0, 5.0, (2, 2)), None),
        (spaces.Box(-3.0, 5.0, (2,)), 7),
        (spaces.Dict(a=spaces.MultiBinary(2), b=spaces.Tuple([spaces.Box(0.0, 1.0, (1,))])), None),
    ],
)
def test_action_conversion_inverts_the_environment_adapter(space, bins) -> None:
    adapter = GymActions("test", space, bins)
    own = adapter.form.random(adapter.num_actions, (20,), np.random.default_rng(0))
    recorded = gymnasium.vector.utils.create_empty_array(space, 20)
    recorded = gymnasium.vector.utils.concatenate(space, list(map(adapter.to_env, own)), recorded)
    np.testing.assert_allclose(trainer_actions(adapter, recorded, 20)[0], own, atol=1e-6)


@pytest.mark.parametrize(
    ("action", "reason"), [(0.3, "env.action_bins"), (1.5, "outside"), (np.nan, "outside")]
)
def test_unrepresentable_action_is_rejected(action: float, reason: str) -> None:
    adapter = GymActions("test", spaces.Box(-1.0, 1.0, (1,)), 3)
    with pytest.raises(ValueError, match=f"step 1: the action .*{reason}"):
        trainer_actions(adapter, np.array([[0.0], [action]]), 2)


@pytest.mark.filterwarnings("ignore:Action is not in action space")
def test_actions_outside_the_space_are_clipped_on_request() -> None:
    path = collect(
        gymnasium.make("Pendulum-v1", max_episode_steps=3),
        [0],
        lambda step: np.float32([[-3, 1, 5][step]]),
    )
    settings = ("env=gym", "env.id=Pendulum-v1", "targets.discount=0.5")
    with pytest.raises(ValueError, match=r"set data\.clip_actions=true") as caught:
        read(configure(path, *settings))
    assert "skip_invalid" not in str(caught.value)
    config = configure(path, *settings, "data.clip_actions=true")
    (episode,) = Dataset(config, with_samples(make_spec(config.env), config.search)).episodes()
    assert episode.segment.action[:3, 0].tolist() == [-1.0, 0.5, 1.0]
    assert episode.changes == {Change.CLIPPED}


@pytest.mark.parametrize(
    ("space", "action"), [(spaces.Discrete(3), 3), (spaces.Box(-1.0, 1.0, (1,)), np.inf)]
)
def test_discrete_and_infinite_actions_are_never_clipped(space, action: float) -> None:
    with pytest.raises(ValueError, match="outside"):
        trainer_actions(GymActions("test", space, None), np.array([[action]]), 1, clips=True)


class Camera(gymnasium.Env):
    """The smallest image that Minari compresses."""

    observation_space = spaces.Dict(image=spaces.Box(0, 255, (32, 32, 3), np.uint8))
    action_space = spaces.Discrete(2)

    def reset(self, *, seed=None, options=None):
        return {"image": np.zeros((32, 32, 3), np.uint8)}, {}

    def step(self, action):
        return self.reset()[0], 0.0, True, False, {}


@pytest.mark.parametrize("is_lossy", [True, False])
def test_jpeg_images_give_a_warning(is_lossy: bool, caplog: pytest.LogCaptureFixture) -> None:
    path = collect(Camera(), [0], jpeg_encoding=is_lossy)
    config = configure(
        path, "env=gym", "env.id=Camera", f"env.factory={__name__}:Camera", "targets.discount=0.5"
    )
    list(Dataset(config, make_spec(config.env), reports=True).episodes())
    assert ("jpeg_encoding=False" in caplog.text) == is_lossy
