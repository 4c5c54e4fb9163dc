"""`env=gym` chooses action values, unless the command or the environment needs a latent model."""

import pytest
from safetensors.torch import load_file

import muzero
from muzero.config.checks.effect import warnings
from muzero.config.compose import compose, compose_unchecked
from muzero.config.store import load_config
from muzero.config.validate import check
from muzero.train.resolve.order import adapt
from tests.learner.small import assert_equal
from tests.runtime.runs import SMOKE

CARTPOLE = "env=gym env.id=CartPole-v1"


def adapted(command):
    given = command.split()
    return adapt(compose_unchecked(given), given, lambda more: compose_unchecked([*more, *given]))


@pytest.mark.parametrize(
    ("settings", "is_chosen"),
    [
        ("", True),
        ("runtime.minutes=3 learner.learning_rate=1e-4 targets.td_steps=5", True),
        ("algorithm=latent", False),
        ("data_efficient=vector", False),
        ("network=mlp_wide", False),
        ("network.latent_size=8", False),
        ("learner.num_unroll_steps=5", False),
        ("learner.latent_loss_weight=1", False),
        ("targets.bootstrap=search", False),
        ("reanalyze.fresh_fraction=0.5", False),
        ("env.stochastic=true", False),
        ("search.dynamics=rules", False),
        ("algorithm=action_values network.memory=gru env.num_stacked_frames=2", True),
    ],
)
def test_explicit_settings_keep_their_effect(settings, is_chosen):
    config = adapted(f"{CARTPOLE} {settings}")
    assert config.network.action_values is is_chosen
    if is_chosen:
        check(config, num_players=1, max_episode_steps=500)
        assert warnings(config) == []


@pytest.mark.parametrize("command", ["experiment=cartpole", "env=cartpole", "env=tictactoe"])
def test_recipes_and_presets_keep_the_latent_model(command):
    assert not adapted(command).network.action_values


def test_images_keep_the_latent_model(caplog):
    with caplog.at_level("INFO"):
        config = adapted("env=gym env.id=Images env.factory=tests.device.test_gradients:images")
    assert not config.network.action_values and "contain an image" in caplog.text


@pytest.mark.parametrize(
    ("budget", "ratio", "games"), [(500, 128.0, 2), (100_000, 64.0, 32), (10**7, 24.0, 32)]
)
def test_budget_changes_only_the_schedule(budget, ratio, games):
    plain, config = adapted(CARTPOLE), adapted(f"{CARTPOLE} replay.max_env_steps={budget}")
    check(config, num_players=1, max_episode_steps=500)
    assert (config.replay.samples_per_insert, config.selfplay.num_games) == (ratio, games)
    assert (config.network, config.search, config.targets) == (
        plain.network,
        plain.search,
        plain.targets,
    )


def test_explicit_simulations_also_apply_to_self_play():
    assert adapted(CARTPOLE).selfplay.num_simulations == 2
    selfplay = adapted(f"{CARTPOLE} search.num_simulations=32").selfplay
    assert (selfplay.num_simulations, selfplay.max_depth) == (None, None)


def test_environment_keeps_its_own_action_repeat():
    assert adapted(CARTPOLE).env.action_repeat == 1
    assert adapted(f"{CARTPOLE} env.action_repeat=3").env.action_repeat == 3
    assert adapted("env=2048 algorithm=action_values").network.action_values


@pytest.mark.parametrize("other", ["network=resnet", "experiment=connect_four"])
def test_other_backbones_are_rejected_with_advice(other):
    with pytest.raises(ValueError, match="needs an MLP"):
        compose(["algorithm=action_values", other])


def test_sizes_keep_two_hidden_layers():
    assert adapted(f"{CARTPOLE} network.size=medium").network.hidden_sizes == [256, 256]


def test_unsupported_setting_names_its_fix():
    with pytest.raises(ValueError, match=r"fresh_fraction is .* set it to 0, or use algorithm="):
        compose([*CARTPOLE.split(), "algorithm=action_values", "reanalyze=on"])


class Stop(muzero.Callback):
    def on_log(self, step, metrics):
        return step < 10


def learner_tensors(run_dir):
    return load_file(max(run_dir.glob("checkpoints/step_*")) / "learner.safetensors")


@pytest.mark.parametrize(
    "settings",
    [
        "env.id=Taxi-v4",
        "env.id=Pendulum-v1",
        pytest.param("env.id=Pendulum-v1 runtime.overlap=true", marks=pytest.mark.slow),
    ],
)
def test_resumed_run_equals_an_uninterrupted_one(tmp_path, settings):
    given = ["env=gym", *SMOKE, "evaluation.games=0", *settings.split()]
    muzero.train(*given, f"run_dir={tmp_path / 'whole'}")
    stopped = muzero.train(*given, f"run_dir={tmp_path / 'parts'}", callbacks=[Stop()])
    assert stopped.metrics["learner_step"][-1] < 20
    muzero.train(f"resume={tmp_path / 'parts'}")
    whole = learner_tensors(tmp_path / "whole")
    assert whole["objective/rollouts"].any()
    assert_equal(learner_tensors(tmp_path / "parts"), whole)


@pytest.mark.parametrize("algorithm", ["action_values", "latent"])
def test_warm_start_keeps_the_algorithm_of_its_source(tmp_path, algorithm):
    given = [*CARTPOLE.split(), *SMOKE, "evaluation.games=0", "learner.num_steps=2"]
    muzero.train(*given, f"algorithm={algorithm}", f"run_dir={tmp_path / 'a'}")
    muzero.train(*given, f"init_from={tmp_path / 'a'}", f"run_dir={tmp_path / 'b'}")
    assert load_config(tmp_path / "b").network.action_values is (algorithm == "action_values")


@pytest.mark.slow
@pytest.mark.parametrize(
    "settings",
    [
        pytest.param("env.id=CartPole-v1 runtime=ray", marks=pytest.mark.ray),
        "env.id=Pendulum-v1 learner.replicas=2",
        "env.id=Pendulum-v1 learner.bfloat16=true replay=prioritized",
        "env.id=CartPole-v1 algorithm=action_values network.memory=gru env.num_stacked_frames=3",
    ],
)
def test_action_values_train_with_other_features(tmp_path, settings):
    given = [each for each in SMOKE if not each.startswith("runtime.")]
    run = muzero.train("env=gym", *given, *settings.split(), f"run_dir={tmp_path / 'run'}")
    assert run.metrics["learner_step"][-1] == 20
    assert run.metrics["learner/skipped_steps"][-1] == 0
    assert "learner/model_trust" in run.metrics
