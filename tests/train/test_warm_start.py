"""`init_from`: a new run that starts from another agent's weights."""

import logging
import pickle
import shutil
from dataclasses import replace

import pytest
import torch

import muzero
from muzero.checkpoint import CheckpointManager
from muzero.config.compose import compose
from muzero.config.store import load_config, save_config
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import open_checkpoint
from muzero.train.warm_start import match_tensors, read_initial_weights

RECIPE = ("experiment=tictactoe", "learner.average_decay=0.9", "targets.bootstrap=target_network")


@pytest.fixture(scope="module")
def config():
    return compose(list(RECIPE))


@pytest.fixture(scope="module")
def weights(config):
    """Weights that differ from any initialization in every parameter."""
    network = Builder.of(replace(config, seed=5)).network()
    with torch.no_grad():
        for parameter in network.parameters():
            parameter += 0.02 * torch.rand(parameter.shape, generator=torch.Generator())
    return network.state_dict()


def save_agent(folder, weights):
    with CheckpointManager(folder / "checkpoints") as manager:
        manager.save(7, {"acting": dict(weights)})
    return str(folder)


def test_every_copy_of_the_network_starts_from_the_source(config, weights, tmp_path):
    warm = read_initial_weights(replace(config, init_from=save_agent(tmp_path / "a", weights)))
    shutil.rmtree(tmp_path / "a")
    builder = Builder.of(pickle.loads(pickle.dumps(warm)))  # as in a process on another node
    tensors, meta = builder.learner().state()
    assert meta["num_steps_done"] == 0
    for part in ("network", "average", "target"):
        assert all(torch.equal(tensors[f"{part}/{name}"], weights[name]) for name in weights)
    torch.testing.assert_close(builder.network().state_dict(), weights, rtol=0, atol=0)
    save_config(warm, tmp_path)
    assert load_config(tmp_path).init_from is None
    with pytest.raises(ValueError, match="init_from= starts a new run"):
        load_config(tmp_path, ["init_from=latest"])


def test_layers_are_loaded_completely_or_not_at_all():
    saved = {"a.weight": (2, 3), "a.bias": (2,), "b.weight": (2, 2), "old.bias": (1,)}
    new = {"a.weight": (2, 4), "a.bias": (2,), "b.weight": (2, 2), "new.bias": (1,)}
    fitting, skipped = match_tensors(
        *({name: torch.zeros(shape) for name, shape in each.items()} for each in (saved, new))
    )
    assert list(fitting) == ["b.weight"]
    assert skipped == {
        "a.weight": "[2, 3] in the source, [2, 4] here",
        "a.bias": "another tensor of its layer does not fit",
        "new.bias": "not in the source",
        "old.bias": "not in this network",
    }


def test_tensors_that_do_not_fit_are_reported_and_stay_random(config, weights, tmp_path, caplog):
    name = next(name for name, tensor in weights.items() if tensor.dim() == 2)
    source = save_agent(tmp_path, weights | {name: torch.zeros(1, 1)})
    with caplog.at_level(logging.INFO):
        warm = read_initial_weights(replace(config, init_from=source))
    assert f"- {name}: [1, 1] in the source" in caplog.text and "learner step 7" in caplog.text
    cold, loaded = (Builder.of(each).network().state_dict() for each in (config, warm))
    assert torch.equal(loaded[name], cold[name])


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("builtin:connect_four", "none of its weights fit"),
        ("no/such/run", "init_from=no/such/run: there is no such run"),
        ("", "names no run"),
    ],
)
def test_unusable_sources_are_rejected(config, source, message):
    with pytest.raises(ValueError, match=message):
        read_initial_weights(replace(config, init_from=source))


def test_init_from_is_never_silently_ignored(config):
    with pytest.raises(ValueError, match="has not been read yet"):
        Builder.of(replace(config, init_from="latest")).network()


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
@pytest.mark.parametrize("runtime", ["local", pytest.param("ray", marks=pytest.mark.ray)])
def test_a_warm_run_trains_and_resumes_without_its_source(weights, tmp_path, runtime):
    source, run_dir = save_agent(tmp_path / "my agent (1)", weights), tmp_path / "run"
    settings = [
        "debug=smoke",
        f"runtime={runtime}",
        "evaluation.games=0",
        "logger.tensorboard=false",
    ]
    settings += ["learner.num_steps=2", "learner.learning_rate=1e-7", f"run_dir={run_dir}"]
    muzero.train(*RECIPE, *settings, f"init_from={source}")
    shutil.rmtree(source)
    if runtime == "local":  # resuming is the same for both
        muzero.train(f"resume={run_dir}", "learner.num_steps=4")
    checkpoint = open_checkpoint(run_dir)
    assert checkpoint.step == (4 if runtime == "local" else 2)
    for name, tensor in checkpoint.tensors("acting").items():
        if name.endswith(("weight", "bias")):
            torch.testing.assert_close(tensor, weights[name], rtol=0, atol=1e-5)
