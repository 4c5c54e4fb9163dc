"""`policy.onnx`, fed as `agent.json` describes, plays as `agent.choose` does."""

import json
from dataclasses import replace

import gymnasium
import numpy as np
import pytest
import torch
from gymnasium import spaces
from torch import nn

import muzero
from muzero.checkpoint import CheckpointManager
from muzero.config.compose import compose
from muzero.config.store import save_config
from muzero.deploy import preprocessing
from muzero.deploy.graphs import InitialInference
from muzero.deploy.onnx import onnx_files
from muzero.deploy.planes import describe_planes
from muzero.envs.named_objects import name_of
from muzero.envs.registry import make_spec
from muzero.network import EncoderNetwork
from muzero.runtime.players import make_agent
from tests.deploy.test_onnx import make_builder, pytestmark, random_weights  # noqa: F401

Box, Discrete, Multi = spaces.Box, spaces.Discrete, spaces.MultiDiscrete
IMAGE = Box(0, 255, (6, 5, 3), np.uint8)
DEGREES = Box(np.array([100, -np.inf, -1e-3]), np.array([300, np.inf, 1e-3]), dtype=np.float64)
TASKS = {  # observation space, action space, entries of a mask
    "bounds": (DEGREES, Box(np.float32([-2, 10]), np.float32([0, 30])), 0),
    "camera": (
        spaces.Dict(camera=IMAGE, heat=DEGREES, gear=Discrete(3, start=1)),
        Multi([3, 4]),
        7,
    ),
    "choices": (
        spaces.Tuple((Multi([2, 3], start=[5, -1]), spaces.MultiBinary(2), Box(-40, 9, (2,), int))),
        spaces.Dict(
            turn=Box(-3, 3, (1,)), gears=spaces.Tuple((Discrete(20, start=2), Multi([30])))
        ),
        0,
    ),
    "image": (IMAGE, Discrete(4, start=-1), 4),
    "depth": (Box(2, 50, (5, 5, 2)), spaces.MultiBinary(3), 8),
}


class Task(gymnasium.Env):
    """Shows random observations; `seed` and the step decide which."""

    def __init__(self, name, two_players=False):
        self.observation_space, self.action_space, self.mask_size = TASKS[name]
        self.two_players = two_players

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.time = 0
        return self.observe()

    def step(self, action):
        assert action in self.action_space
        self.time += 1
        observation, info = self.observe()
        return observation, 20.0, self.time == 5, False, info

    def observe(self):
        self.observation_space.seed(int(self.np_random.integers(2**31)))
        info = {"to_play": self.time % 2} if self.two_players else {}
        if self.mask_size:
            info["action_mask"] = np.arange(self.mask_size) % 2 == self.np_random.integers(2)
        return self.observation_space.sample(), info


def task(name, *settings):
    made = "env=gym", "env.id=Task", f"env.factory={__name__}:Task", f"env.kwargs.name={name}"
    small = "network=mlp", "replay.min_size=256", "selfplay.num_games=2", "env.stochastic=false"
    return [*made, *small, *settings]


def leaf(value, field):
    for key in field["path"]:
        value = value[key]
    return value


def check_policy(files, agent):
    """Plays with the model as a user's program would, and compares each move with the agent's."""
    import onnxruntime

    about = json.loads(files["agent.json"], parse_constant=pytest.fail)
    model, blocks = about["models"]["policy"], about["preprocessing"]["blocks"]
    session = onnxruntime.InferenceSession(files[model["file"]])
    env, size, moves = agent.make_env(), about["frame"]["num_stacked"], set()
    for seed in (1000, 1001):
        (observation, info), action, history = env.reset(seed=seed), None, []
        agent.reset()
        for _ in range(5):
            frame = {"has_previous_action": action is not None, "to_play": info.get("to_play")}
            for block in blocks:
                frame |= {each["name"]: leaf(observation, each) for each in block["fields"]}
                before = env.action_space.sample() if action is None else action
                frame |= {each["name"]: leaf(before, each) for each in block["previous_action"]}
            history = [*history[1:], frame] if history else [frame] * size
            given = {name: [each[name] for each in history] for name in frame} | {
                "action_mask": info.get("action_mask")
            }
            feed = {
                name: np.array(given[name], each["dtype"]).reshape(1, *each["shape"][1:])
                for name, each in model["inputs"].items()
            }
            outputs = dict(zip(model["outputs"], session.run(None, feed), strict=True))
            choice = agent.choose(observation, info)
            for field in about["action_mapping"]["fields"]:
                wanted = leaf(choice.action, field)
                assert outputs[field["name"]][0].dtype == np.asarray(wanted).dtype
                np.testing.assert_allclose(outputs[field["name"]][0], wanted, 1e-4, 1e-4)
            assert outputs["expected_return"][0] == pytest.approx(choice.value, 1e-3, 1e-3)
            moves.add(choice.value)
            observation, _, is_over, _, info = env.step(action := choice.action)
            if is_over:
                break
    assert len(moves) > 1


def export_and_check(*settings):
    builder = make_builder(*settings)
    weights = random_weights(builder)
    check_policy(onnx_files(builder, weights, 0), make_agent(builder, weights, 0, 1, 0))


MEMORY = "env.num_stacked_frames=3 env.previous_action=true env.normalize_observations=true"
PLAYERS = "env.num_players=2 env.kwargs.two_players=true"


@pytest.mark.medium
def test_policy_of_an_image_with_numbers_and_previous_actions():
    export_and_check(*task("camera", *MEMORY.split(), *PLAYERS.split()))


@pytest.mark.slow
@pytest.mark.parametrize(
    "settings",
    [
        "bounds",
        f"bounds {MEMORY}",
        "bounds env.action_bins=5 env.compatibility=[scales_by_dtype]",
        f"choices {MEMORY} {PLAYERS}",
        f"image env.num_stacked_frames=2 {PLAYERS} network=resnet network.num_blocks=0",
        "depth env.normalize_observations=true network=mlp_egocentric",
        "camera env.structured_observations=false",
        "bounds algorithm=action_values",
        "choices algorithm=action_values",
        "camera algorithm=action_values",
        "image algorithm=action_values network.encoder=conv network.embedding_size=8",
    ],
)
def test_policy_of_gymnasium_spaces(settings):
    export_and_check(*task(*settings.split()))


@pytest.mark.slow
@pytest.mark.parametrize(
    "settings",
    [
        "experiment=tictactoe env.num_stacked_frames=2",
        "env=open_spiel env.game=backgammon env.encoding=mover_view network=mlp",
        "experiment=pong",
        "env=atari env.game=boxing algorithm=action_values network.encoder=glimpse "
        "network.embedding_size=8",
        "experiment=atari_100k env.game=seaquest network.num_channels=8",
    ],
)
def test_policy_of_board_games_and_atari(settings):
    if "pong" in settings or "atari" in settings:
        pytest.importorskip("ale_py")
    export_and_check(*settings.split())


@pytest.mark.slow
def test_a_model_that_omits_a_step_is_rejected(monkeypatch):
    builder, block = make_builder(*task("bounds")), preprocessing._block
    monkeypatch.setattr(preprocessing, "_block", lambda *x: replace(block(*x), offset=None))
    with pytest.raises(ValueError, match=r"(?s)and agent\.choose.*fault of muzero-trainer"):
        onnx_files(builder, random_weights(builder), 0)


@pytest.mark.medium
def test_packed_floats_are_decoded_exactly():
    builder = make_builder(*task("camera"))
    layout, unpack = builder.spec.layout, InitialInference(builder.network()).unpack
    for numbers in ([0.0, -1.5, 1e-40], [3.4e38, -1.1754944e-38, 0.1]):
        arrays = {"camera": np.full((3, 6, 5), 200), "gear": np.ones(3), "heat": np.array(numbers)}
        frame = layout.pack([arrays[part.name] for part in layout.parts])
        expected = np.concatenate([arrays[part.name] for part in layout.parts], axis=None)
        assert unpack(torch.tensor(frame)[None]).flatten().tolist() == np.float32(expected).tolist()


@pytest.mark.slow
def test_python_exports_a_network_without_a_module(tmp_path):
    class Local(EncoderNetwork):
        def __init__(self, spec, **options):
            super().__init__(spec, encoder=nn.Flatten(), num_features=3, **options)

    builder = make_builder(*task("bounds", "network=custom", f"network.target={name_of(Local)}"))
    save_config(builder.config, tmp_path)
    with CheckpointManager(tmp_path / "checkpoints") as manager:
        manager.save(3, {"acting": random_weights(builder)})
    run = muzero.Run(tmp_path)
    exported = run.export(format="onnx")
    assert (exported.folder, exported.learner_step) == (tmp_path / "onnx" / "step_00000003", 3)
    files = {path.name: path.read_bytes() for path in exported.folder.iterdir()}
    check_policy(files, run.agent(num_simulations=0))


@pytest.mark.parametrize("game", ["2048", "antichess", "backgammon", "chess", "go", "othello"])
def test_every_input_plane_is_described(game):
    env = compose(["env=open_spiel", f"env.game='{game}'", "env.encoding=features"]).env
    spec = make_spec(env)
    planes = describe_planes(env, spec)
    assert planes[-1]["stop"] == spec.frame_shape[0] and len(planes) > 1
