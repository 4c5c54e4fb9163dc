"""`muzero-export format=onnx`, and the example that plays with its output."""

import importlib.util
import json
import subprocess
import sys
from pathlib import Path

import numpy as np
import pyspiel
import pytest
import torch

from mcts import Selection
from muzero.cli.export import ExportArguments, export
from muzero.config.compose import compose
from muzero.config.store import load_config
from muzero.deploy.onnx import onnx_files
from muzero.network.mlp import MLPNetwork
from muzero.runtime.assembly.components import Builder
from muzero.runtime.custom_network import sample_observations
from muzero.runtime.players import acting_weights, agent_player, open_checkpoint
from muzero.storage.runs import run_folder
from muzero.train.resolve.order import complete

pytestmark = pytest.mark.skipif(
    not all(map(importlib.util.find_spec, ("onnx", "onnxscript", "onnxruntime"))),
    reason="needs the extra `onnx`",
)

EXAMPLE = Path(__file__).resolve().parents[2] / "examples" / "play_onnx.py"
WITHOUT_TORCH = (
    "import runpy, sys; sys.modules.update(torch=None, muzero=None, pyspiel=None); "
    "del sys.argv[0]; runpy.run_path(sys.argv[0])"
)


def make_builder(*settings):
    plain = ("search.backend=torch", "search.bfloat16=false", "runtime.device=cpu")
    return Builder.of(complete(compose([*settings, *plain])))


def random_weights(builder):
    """Returns perturbed weights, because untrained heads output zeros."""
    generator = torch.Generator().manual_seed(0)
    return {
        name: tensor + 0.05 * torch.randn(tensor.shape, generator=generator)
        if tensor.is_floating_point()
        else tensor
        for name, tensor in builder.network().state_dict().items()
    }


@pytest.mark.slow
def test_example_picks_the_agents_moves_without_torch(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    export(ExportArguments(run="builtin:connect_four", format="onnx"), [])
    folder = Path(json.loads(capsys.readouterr().out.splitlines()[-1])["folder"])
    assert folder.parent == Path("runs/builtin/connect_four/onnx")
    assert b"graphs.py" not in (folder / "initial_inference.onnx").read_bytes()
    run_dir = run_folder("builtin:connect_four")
    builder = Builder.of(load_config(run_dir, ["search.bfloat16=false"]))
    agent = builder.agent(1)
    agent.model.load(*acting_weights(open_checkpoint(run_dir)))
    player = agent_player(builder, agent)
    for opening in ([], [0, 6, 1]):
        command = [sys.executable, "-c", WITHOUT_TORCH, EXAMPLE, folder, *map(str, opening)]
        printed = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
        state = pyspiel.load_game("connect_four").new_initial_state()
        while not state.is_terminal():
            state.apply_action(opening.pop(0) if opening else player.select([state], [0])[0])
        assert printed.splitlines()[-1].split()[1:] == list(map(str, state.history()))


@pytest.mark.slow
@pytest.mark.parametrize(
    "settings",
    [
        "env=open_spiel env.game=dots_and_boxes network=mlp",  # predicts who moves next
        "env=open_spiel env.game=clobber network=board",
        "env=open_spiel env.game=mancala network.transition=changes",
        "env=minatar network=grid env.stochastic=false replay.min_size=64",
        "experiment=othello_frames",
        "experiment=go_7x7",
        "env=gym env.id=Pendulum-v1",
        "env=gym env.id=CartPole-v1 network.memory=gru env.num_stacked_frames=3",
        "env=gym env.id=CartPole-v1 network.memory=attention env.num_stacked_frames=3",
    ],
)
def test_models_match_the_search_model_and_their_description(settings):
    import onnxruntime

    builder = make_builder(*settings.split())
    weights, size = random_weights(builder), 4
    if "outcome_head.2.bias" in weights:  # a predicted end of the game would make the values 0
        weights["outcome_head.2.bias"][-2] = -100.0
    if "evidence" in weights:  # without trust, the discounts would be 0
        weights["evidence"].fill_(0.5)
    files = onnx_files(builder, weights, 7)
    models = json.loads(files["agent.json"])["models"]

    def infer(name, **inputs):
        model = models[name]
        feed = {key: inputs[key].astype(each["dtype"]) for key, each in model["inputs"].items()}
        outputs = onnxruntime.InferenceSession(files[model["file"]]).run([*model["outputs"]], feed)
        for output, each in zip(outputs, model["outputs"].values(), strict=True):
            assert ["batch", *output.shape[1:]] == each["shape"]
        return outputs

    observation = np.resize(sample_observations(builder), (size, *builder.spec.observation_shape))
    legal = np.ones((size, builder.spec.num_actions), np.bool_)
    action = builder.spec.actions.random_moves(legal, np.random.default_rng(1))
    model, rows = builder.network_model(size, 2), np.arange(size, dtype=np.int32)
    model.load(weights, 7)
    root = model.roots(observation)
    step = model.recurrent(Selection(rows, 0 * rows, action, 0 * rows + 1))
    latent, *initial = infer("initial_inference", observation=observation)
    _, *recurrent = infer("recurrent_inference", latent=latent, action=action)
    expected = root.prior_logits, root.value, step.reward, step.discount, step.prior_logits
    for actual, wanted in zip([*initial, *recurrent], [*expected, step.value], strict=True):
        assert np.any(wanted != 0)
        np.testing.assert_allclose(actual, wanted, rtol=1e-3, atol=1e-3)


@pytest.mark.slow
def test_a_network_that_calls_len_keeps_a_dynamic_batch_size(monkeypatch):
    builder, represent = make_builder("experiment=tictactoe"), MLPNetwork.represent
    monkeypatch.setattr(
        MLPNetwork, "represent", lambda self, x: represent(self, x.reshape(len(x), 4, 3, 3))
    )
    assert "initial_inference.onnx" in onnx_files(builder, random_weights(builder), 0)


@pytest.mark.slow
def test_a_network_that_branches_on_values_is_rejected(monkeypatch):
    builder, represent = make_builder("experiment=tictactoe"), MLPNetwork.represent
    monkeypatch.setattr(
        MLPNetwork, "represent", lambda self, x: represent(self, x if x.sum() > 0 else -x)
    )
    with pytest.raises(ValueError, match="initial_inference of MLPNetwork cannot be") as raised:
        onnx_files(builder, random_weights(builder), 0)
    assert "fault of muzero-trainer" in str(raised.value)  # since the network is built in


def test_chance_codes_are_rejected():
    builder = Builder.of(compose(["experiment=tictactoe", "network.transition=codes"]))
    with pytest.raises(ValueError, match="does not support networks with chance codes"):
        onnx_files(builder, {}, 0)


def test_a_missing_extra_is_named_and_nothing_is_written(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "onnxscript", None)
    arguments = ExportArguments(run="builtin:connect_four", format="onnx", to=str(tmp_path / "a"))
    with pytest.raises(ValueError, match=r'needs onnxscript: pip install "\.\[onnx\]"'):
        export(arguments, [])
    assert not (tmp_path / "a").exists()


@pytest.mark.parametrize(("name", "message"), [("zip", "agent or onnx"), ("agent", "to has no")])
def test_invalid_arguments_are_rejected(name, message):
    with pytest.raises(ValueError, match=message):
        export(ExportArguments(run="builtin:connect_four", format=name), [])
