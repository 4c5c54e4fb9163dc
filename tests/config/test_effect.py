"""Warnings about settings that have no effect or are probably mistakes."""

from pathlib import Path
from typing import Any

import pytest

import muzero
from muzero.config.checks.effect import task_warnings, warnings
from muzero.config.compose import compose
from muzero.config.environments import GymConfig
from muzero.config.overrides import for_hydra
from muzero.config.runtime import RayRuntimeConfig
from tests.config.test_validate import make_config


def test_the_defaults_warn_of_nothing() -> None:
    board = {"num_players": 2, "max_episode_steps": 9, "turn_order": "alternating"}
    assert warnings(make_config(), **board) == []
    assert warnings(make_config(evaluation={"opponents": []}), num_players=1) == []


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"search": {"pb_c_init": 2.0}}, "search.kind is gumbel"),
        ({"selfplay": {"temperature_drop_move": 10}}, "search.kind is gumbel"),
        ({"selfplay": {"temperatures": [0.5]}}, "search.kind is gumbel"),
        ({"search": {"kind": "puct", "value_scale": 1.0}}, "search.kind is puct"),
        ({"search": {"value_min": -3.0}}, "search.normalization is tree"),
        (
            {"search": {"normalization": "none", "min_value_range": 0.5}},
            "search.normalization is none",
        ),
        ({"replay": {"priority_exponent": 0.5}}, "replay.prioritized is false"),
        ({"learner": {"decay_rate": 0.5}}, "learner.schedule is cosine"),
        (
            {"learner": {"schedule": "step", "final_learning_rate_fraction": 0.5}},
            "learner.schedule is step",
        ),
        ({"learner": {"target_network_interval": 7}}, "targets.bootstrap is search"),
        (
            {"network": {"projection_size": 512}},
            "learner.consistency_loss_weight and contrastive_loss_weight are 0",
        ),
        ({"learner": {"sync": "gossip"}}, "learner.replicas is 1"),
        (
            {"learner": {"replicas": 2, "max_gradient_lag": 3}},
            "learner.sync is allreduce",
        ),
        ({"learner": {"afterstate_value_loss_weight": 1.0}}, "network.transition is latent"),
        ({"learner": {"chance_loss_weight": 2.0}}, "network.transition is latent"),
        ({"learner": {"commitment_loss_weight": 1.0}}, "network.transition is latent"),
        ({"reanalyze": {"prefetch": 2}}, "sampled batches are not reanalyzed"),
        ({"reanalyze": {"max_lag": 7}}, "sampled batches are not reanalyzed"),
        ({"reanalyze": {"max_target_age": 7}}, "reanalyze.fresh_fraction is 0"),
        ({"targets": {"correction": "vtrace"}}, "without reanalyze or random actions"),
        ({"gatekeeping": {"threshold": 0.6}}, "gatekeeping.interval is 0"),
        ({"gatekeeping": {"num_simulations": 8}}, "gatekeeping.interval is 0"),
        (
            {"selfplay": {"weights_interval": 5}, "gatekeeping": {"interval": 500}},
            "gatekeeping.interval is 500",
        ),
        ({"selfplay": {"fast_simulations": 8}}, "selfplay.full_search_fraction is 1"),
        (
            {"evaluation": {"num_simulations": 0, "stop_early": True}},
            "evaluation.num_simulations is 0",
        ),
        (
            {"evaluation": {"noise": 0.5, "stop_early": True}, "search": {"kind": "puct"}},
            "evaluation.noise samples moves from the visit counts of complete searches",
        ),
        ({"selfplay": {"opening_fraction": 0.5}}, "selfplay.max_opening_moves is 0"),
        ({"selfplay": {"max_opening_moves": 5}}, "selfplay.opening_fraction is 0"),
        ({"selfplay": {"fork_fraction": 0.5}}, "selfplay.max_fork_moves is 0"),
        ({"selfplay": {"max_fork_moves": 5}}, "selfplay.fork_fraction is 0"),
        ({"env": {"staggered": True}}, "board games end by their rules"),
        ({"logger": {"wandb_project": "mine"}}, "logger.wandb is false"),
    ],
)
def test_unused_setting_produces_a_warning(change: dict[str, dict[str, Any]], reason: str) -> None:
    section, values = next(iter(change.items()))
    name, value = list(values.items())[-1]
    (warning,) = warnings(make_config(**change))
    assert warning.startswith(f"{section}.{name}={value} has no effect: {reason}")


def test_correction_has_an_effect_with_random_actions() -> None:
    assert warnings(make_config(targets={"correction": "vtrace"}, selfplay={"epsilon": 0.4})) == []


def test_games_are_staggered_only_over_a_known_length() -> None:
    config = make_config(evaluation={"opponents": []})
    config.env = GymConfig(id="Pendulum-v1", name="pendulum", staggered=True)
    (warning,) = warnings(config, num_players=1)
    assert warning.startswith("env.staggered=True has no effect")
    assert "env.max_episode_steps" in warning
    assert warnings(config, num_players=1, max_episode_steps=200) == []
    assert warnings(config) == []


def test_the_task_adds_warnings_only_about_explicit_settings() -> None:
    config = make_config(targets={"td_steps": 1_000}, learner={"batch_size": 4_096})
    config.learner.turn_loss_weight = 0.5
    facts = {"num_players": 2, "turn_order": "alternating"}
    assert task_warnings(config, **facts) == []
    config.explicit = ["env", "learner.batch_size", "learner.turn_loss_weight", "targets.td_steps"]
    first, second = task_warnings(config, **facts)
    assert "no turn head" in first and "segment_length=200" in second


def test_ray_runtime_ignores_max_share_and_weights_interval() -> None:
    config = make_config(
        selfplay={"weights_interval": 5}, reanalyze={"fresh_fraction": 0.1, "max_share": 0.5}
    )
    assert not any("no effect" in line for line in warnings(config))
    config.runtime = RayRuntimeConfig()
    found = [line for line in warnings(config) if "has no effect: runtime.kind is ray" in line]
    assert [line.partition("=")[0] for line in found] == [
        "reanalyze.max_share",
        "selfplay.weights_interval",
    ]


@pytest.mark.parametrize(
    ("change", "facts", "words"),
    [
        ({"search": {"num_simulations": 8}}, {}, ["search.num_simulations=8", "only 8 actions"]),
        ({"selfplay": {"num_simulations": 8}}, {}, ["selfplay.num_simulations=8"]),
        ({"search": {"num_simulations": 8, "kind": "puct"}}, {}, []),
        (
            {"selfplay": {"opening_fraction": 0.5, "max_opening_moves": 4}},
            {"num_players": 1},
            ["selfplay.opening_fraction", "one player"],
        ),
        ({"selfplay": {"opening_fraction": 0.5, "max_opening_moves": 4}}, {"num_players": 2}, []),
        (
            {"selfplay": {"fork_fraction": 0.5, "max_fork_moves": 4}},
            {"num_players": 1},
            ["selfplay.fork_fraction", "one player"],
        ),
        (
            {"evaluation": {"opponents": ["perfect"]}},
            {"num_players": 1},
            ["opponents=['perfect']", "one player"],
        ),
        ({"evaluation": {"opponents": []}}, {"num_players": 2}, ["evaluation=board"]),
        ({"evaluation": {"opponents": [], "games": 0}}, {"num_players": 2}, []),
        ({"learner": {"batch_size": 4_096}}, {}, ["replay.min_size=2000", "more than once"]),
        (
            {"gatekeeping": {"interval": 20_000}},
            {},
            ["learner.num_steps=10000", "no match is ever played"],
        ),
        ({"gatekeeping": {"interval": 10_000}}, {}, []),
        ({"gatekeeping": {"interval": 20_000}, "runtime": {"minutes": 600.0}}, {}, []),
        ({"targets": {"td_steps": 1_000}}, {"num_players": 2}, ["segment_length=200", "1005"]),
        ({"targets": {"td_steps": 1_000}}, {"num_players": 2, "max_episode_steps": 42}, []),
        ({"learner": {"turn_loss_weight": 0.5}}, {"turn_order": "alternating"}, ["no turn head"]),
        ({"learner": {"turn_loss_weight": 0.5}}, {"turn_order": "repeated"}, []),
    ],
)
def test_likely_mistakes_produce_a_warning(
    change: dict[str, dict[str, Any]], facts: dict[str, Any], words: list[str]
) -> None:
    found = warnings(make_config(**change), **facts)
    assert len(found) == bool(words), found
    assert all(word in found[0] for word in words), found


@pytest.mark.parametrize(
    ("overrides", "warns"),
    [
        (["experiment=othello_frames", "runtime=ray"], False),
        (["resume=run"], False),
        (["experiment=othello_frames", "runtime=ray", "++selfplay.weights_interval=10"], True),
        (["experiment=my_own_recipe", "runtime=ray"], True),
    ],
)
def test_only_settings_that_the_user_gave_are_reported(overrides: list[str], warns: bool) -> None:
    config = compose(["experiment=othello_frames", "runtime=ray"])
    found = warnings(config, overrides=overrides)
    assert any("weights_interval=10 has no effect" in line for line in found) == warns


@pytest.mark.parametrize(
    ("model", "setting"),
    [
        ("experiment=2048", "network.num_chance_codes=2"),
        ("experiment=2048", "learner.commitment_loss_weight=2.0"),
        ("experiment=2048", "learner.afterstate_value_loss_weight=2.0"),
        ("experiment=2048", "network.latent_size=8"),
        ("network.transition=latent", "network.num_chance_codes=8"),
        ("network.transition=codes", "network.transition_size=8"),
        ("network.encoder=flat", "network.num_channels=8"),
        ("network.encoder=grid", "network.downsample=4"),
        ("network.encoder=conv", "network.view_radius=2"),
        ("network=resnet", "network.global_pooling=True"),
        ("network=mlp", "network.encoder=motion"),
        ("network=resnet", "network.scan_size=2"),
        ("network=resnet", "network.value_prefix_steps=2"),
        ("network=custom network.target=my:Net", "network.size=small"),
    ],
)
def test_setting_that_the_model_ignores_is_reported(model: str, setting: str) -> None:
    overrides = [*model.split(), setting]
    (warning,) = warnings(compose(overrides), overrides=list(map(for_hydra, overrides)))
    assert warning.startswith(f"{setting} has no effect")


@pytest.mark.parametrize(
    ("model", "is_ignored"),
    [
        ("algorithm=action_values network.encoder=grid", True),
        ("algorithm=action_values network.encoder=glimpse", True),
        ("algorithm=action_values network.encoder=flat", True),
        ("algorithm=action_values network.encoder=conv network.memory=gru", True),
        ("algorithm=action_values network.encoder=conv", False),
        ("network.encoder=grid", False),
    ],
)
def test_ignored_batch_norm_is_reported_if_the_command_asks_for_it(model, is_ignored):
    overrides = ["env=gym", "env.id=CartPole-v1", "env.num_stacked_frames=2", *model.split()]
    config = compose([*overrides, "network.norm=batch"])

    def reported(override):
        found = warnings(config, overrides=[*overrides, override])
        return any(line.startswith("network.norm=batch has no effect") for line in found)

    assert reported("network.norm=batch") == is_ignored
    assert not reported("experiment=my_own_recipe")


@pytest.mark.parametrize("overrides", [None, ["experiment=my_own_recipe"]])
def test_batch_norm_with_seats_is_reported_even_if_a_file_sets_it(overrides):
    config = compose(["env=open_spiel", "env.game=kuhn_poker", "network=mlp"])
    config.env.seats = True
    found = warnings(config, overrides=overrides)
    assert any(line.startswith("network.norm=batch has no effect: env.seats") for line in found)


@pytest.mark.medium
def test_training_shows_the_warnings_of_its_task(tmp_path: Path) -> None:
    command = ("experiment=tictactoe", "debug=smoke", "learner.num_steps=1", "evaluation.games=0")
    muzero.train(*command, "learner.turn_loss_weight=0.5", f"run_dir={tmp_path}")
    assert (tmp_path / "train.log").read_text().count("there is no turn head") == 1
