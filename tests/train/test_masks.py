"""Masks that the observation does not determine reach replay, the agent and its exports."""

import json

import gymnasium
import numpy as np
import pytest
import torch
from gymnasium import spaces

import muzero
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import make_agent
from tests.config.messages import problems
from tests.deploy import test_onnx, test_policy
from tests.runtime.runs import SMOKE
from tests.train.test_units import resolved

SPACES = {
    "vector": spaces.Box(0, 1, (2,)),
    "discrete": spaces.Discrete(2),
    "image": spaces.Box(0, 255, (1, 17, 17), np.uint8),
    "parts": spaces.Dict(camera=spaces.Box(0, 255, (1, 5, 5), np.uint8), speed=spaces.Box(0, 1)),
}


class Offers(gymnasium.Env):
    """Action 2 pays, and is legal only at the third step and after the fifth, the last."""

    action_space = spaces.Discrete(3)

    def __init__(self, space="vector"):
        self.observation_space = SPACES[space]

    def reset(self, *, seed=None, options=None):
        self.observation_space.seed(seed)
        self.time = 0
        return self.observation_space.sample(), {}

    def step(self, action):
        self.time += 1
        return self.observation_space.sample(), float(action == 2), False, self.time == 5, {}

    def action_masks(self):
        return np.array([True, True, self.time in (2, 5)])


def command(*settings):
    made = "env=gym", "env.id=Offers", f"env.factory={__name__}:Offers"
    return [*made, "replay.min_size=32", "selfplay.num_games=2", *settings]


def test_batches_hold_the_masks_of_next_and_final_states():
    builder = Builder.of(resolved(command("learner.batch_size=32")))
    selfplay, replay = builder.selfplay(), builder.replay()
    for _ in range(20):
        for segment in selfplay.play(0):
            replay.add(segment)
    batch = replay.sample(32)
    offered = batch.next_legal[..., 2] & (batch.observation_mask > 0)
    assert batch.next_legal[..., :2].all()
    # The three steps after each of the five positions; none follows the truncation.
    expected = {(0, 1, 0), (1, 0, 0), (0, 0, 1)}
    assert set(map(tuple, offered.astype(int).tolist())) == expected


@pytest.mark.parametrize("space", SPACES)
def test_loaded_agent_sees_the_mask(space):
    builder = Builder.of(resolved(command(f"env.kwargs.space={space}")))
    assert builder.config.network.observes_mask
    agent = make_agent(builder, test_onnx.random_weights(builder), 0, 1, 0)
    observation, _ = agent.make_env().reset(seed=0)
    odds = []
    for mask in ([1, 1, 0], [1, 1, 1]):
        policy = agent.choose(observation, {"action_mask": np.array(mask)}).policy
        odds.append(np.log(policy[0]) - np.log(policy[1]))
    assert abs(odds[0] - odds[1]) > 1e-3


def test_task_without_masks_gets_no_mask_input():
    network = resolved(["env=gym", "env.id=CartPole-v1", "replay.min_size=32"]).network
    assert (network.observes_mask, network.compatibility) == (False, [])


@pytest.mark.slow
def test_warm_start_and_offline_data_decide_on_the_mask_input(tmp_path):
    first, older = (
        tmp_path / "first",
        ("network.observes_mask=false", "network.compatibility=[absolute_scales]"),
    )
    muzero.train(
        *command(
            *SMOKE, *older, "algorithm=action_values", "learner.num_steps=2", f"run_dir={first}"
        )
    )
    network = resolved(command(f"init_from={first}")).network
    assert network.action_values and not network.observes_mask
    assert network.compatibility == ["absolute_scales"]
    data = f"data.paths=[{first}]", "data.offline=true", "algorithm=action_values"
    assert resolved(command(*data)).network.observes_mask


def test_truncated_records_keep_the_bootstrap_of_action_values(tmp_path):
    (path := tmp_path / "games.txt").write_text("1 0 0\n1 1 0 0\n")
    game = "env=open_spiel", "env.game=cliff_walking", "algorithm=action_values"
    config = resolved([*game, f"data.paths={path}", "data.offline=true"])
    assert config.targets.bootstrap == "search" and not list(problems(config))


@test_onnx.pytestmark
@pytest.mark.slow
@pytest.mark.parametrize("observes", ["true", "false"])
def test_export_uses_the_mask_and_describes_its_reward(observes):
    builder = Builder.of(resolved(command(f"network.observes_mask={observes}")))
    weights = test_onnx.random_weights(builder) | {"errors": torch.tensor([0.5, 1.0])}
    files = test_onnx.onnx_files(builder, weights, 0)
    test_policy.check_policy(files, make_agent(builder, weights, 0, 1, 0))
    about = json.loads(files["agent.json"])
    models = about["models"]
    assert ("action_mask" in models["initial_inference"]["inputs"]) == (observes == "true")
    assert "(1 - w) * Q" in models["recurrent_inference"]["outputs"]["reward"]["description"]
    assert about["model_weight"] == 0.5 * 0.5**4
