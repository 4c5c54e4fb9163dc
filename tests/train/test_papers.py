"""`paper=...` gives the published algorithms, without the trainer's own additions."""

import logging

import pytest

import muzero
from muzero.config.algorithms import algorithm_of
from muzero.config.checks.effect import warnings
from muzero.config.checks.single import value_of
from muzero.config.overrides import with_recipe
from muzero.config.store import config_groups
from muzero.envs.registry import make_spec
from muzero.runtime.assembly.components import Builder
from muzero.train.preparation import check_for_task
from tests.train.layouts import resolved

BOARD = "env=connect_four"
ATARI = "env=atari env.game=breakout"
OWN_GAME = "env=gym env.id=examples.own_board_game:Isolation-v0"

NO_ADDITIONS = {
    "network.transition": "latent",
    "search.revisit_cost": 0.0,
    "search.switches_dynamics": False,
    "search.max_depth": None,
    "search.num_sampled_actions": None,
    "selfplay.num_simulations": None,
    "selfplay.max_depth": None,
    "selfplay.opening_fraction": 0.0,
    "selfplay.fork_fraction": 0.0,
    "selfplay.epsilon": 0.0,
    "selfplay.finds_wins": False,
    "selfplay.model_check_fraction": 0.0,
    "targets.td_lambda": 1.0,
    "replay.use_symmetries": False,
    "reanalyze.prior_weight": 1.0,
    "learner.average_decay": 0.0,
}
MUZERO = {
    "search.kind": "puct",
    "search.dynamics": "learned",
    "learner.num_unroll_steps": 5,
    "learner.optimizer": "adam",
    "learner.value_loss_weight": 1.0,
    "learner.consistency_loss_weight": 0.0,
    "reanalyze.fresh_fraction": 0.0,
    "targets.bootstrap": "search",
}
ON_BOARD = MUZERO | {
    "targets.discount": 1.0,
    "targets.td_steps": 42,
    "replay.prioritized": False,
    "selfplay.temperature_drop_move": 30,
}
ON_ATARI = MUZERO | {
    "env.sprites": False,
    "targets.discount": 0.997,
    "targets.td_steps": 10,
    "replay.prioritized": True,
    "selfplay.temperatures": [1.0, 0.5, 0.25],
}
GUMBEL = {"search.kind": "gumbel"}
ANY_REANALYZE = {"reanalyze.fresh_fraction": 0.8, "reanalyze.root_noise": True}
REANALYZE = ANY_REANALYZE | {
    "targets.td_steps": 5,
    "targets.bootstrap": "target_network",
    "learner.value_loss_weight": 0.25,
}
EFFICIENTZERO = REANALYZE | {
    "reanalyze.fresh_fraction": 0.99,
    "reanalyze.positions": "sampled",
    "targets.discount": 0.988054,
    "targets.td_step_age": 30_000,
    "learner.optimizer": "sgd",
    "learner.consistency_loss_weight": 2.0,
    "network.value_prefix_size": 64,
    "network.projection_size": 128,
    "replay.max_env_steps": 100_000,
}
ALPHAZERO = {"search.dynamics": "rules", "learner.num_unroll_steps": 1}
CASES = [
    ("muzero", BOARD, ON_BOARD),
    ("gumbel_muzero", BOARD, ON_BOARD | GUMBEL),
    ("muzero_reanalyze", BOARD, ON_BOARD | ANY_REANALYZE | {"reanalyze.max_share": 0.5}),
    ("alphazero", BOARD, ON_BOARD | ALPHAZERO),
    ("muzero", ATARI, ON_ATARI),
    ("gumbel_muzero", ATARI, ON_ATARI | GUMBEL),
    ("muzero_reanalyze", ATARI, ON_ATARI | REANALYZE | {"reanalyze.max_share": 0.8}),
    ("efficientzero", ATARI, ON_ATARI | EFFICIENTZERO),
]


def values(config, expected):
    return {name: value_of(config, name) for name in expected}


def quietly_resolved(caplog, task, settings):
    """Returns the config of a command that may not warn or fall back."""
    with caplog.at_level(logging.INFO):
        config = resolved(task, settings)
        spec = make_spec(config.env)
        check_for_task(config, spec)
    facts = {"num_players": spec.num_players, "max_episode_steps": spec.max_episode_steps}
    assert warnings(config, overrides=f"{task} {settings}".split(), **facts) == []
    assert [x.getMessage() for x in caplog.records if x.levelno >= logging.WARNING] == []
    assert "Fallback" not in caplog.text
    return config


def test_every_paper_has_a_case():
    assert {paper for paper, _, _ in CASES} == set(config_groups()["paper"])


@pytest.mark.parametrize(
    ("paper", "task", "expected"),
    [pytest.param(*x, marks=[pytest.mark.atari] * (x[1] == ATARI)) for x in CASES],
)
def test_paper_has_its_defining_settings_and_no_warning(caplog, paper, task, expected):
    config = quietly_resolved(caplog, task, f"paper={paper} runtime.device=cpu")
    assert (algorithm_of(config).name, config.network.kind) == ("latent", "resnet")
    assert values(config, NO_ADDITIONS | expected) == NO_ADDITIONS | expected


@pytest.mark.atari
def test_efficientzero_has_its_published_sizes_on_a_gpu(caplog):
    config = quietly_resolved(caplog, ATARI, "paper=efficientzero runtime.gpus=1")
    expected = {
        "env.screen_size": 96,
        "network.layers": "efficientzero",
        "network.value_prefix_size": 512,
        "search.num_simulations": 50,
        "replay.samples_per_insert": 256.0,
        "learner.batch_size": 256,
        "network.projection_size": 1024,
        "learner.max_shift": 4,
        "learner.num_steps": 117_600,
        "learner.decay_steps": 98_000,
        "selfplay.temperature_steps": [58_800, 88_200],
    }
    assert values(config, expected) == expected


@pytest.mark.medium
@pytest.mark.parametrize(
    "task", [OWN_GAME, "env=dots_and_boxes", "env=go", "env=chess", "env=cartpole", "env=minatar"]
)
def test_other_tasks_get_muzero_without_a_warning(caplog, task):
    config = quietly_resolved(caplog, task, "paper=muzero")
    assert values(config, NO_ADDITIONS | MUZERO) == NO_ADDITIONS | MUZERO
    assert bool(config.evaluation.opponents) == (make_spec(config.env).num_players == 2)
    Builder.of(config).network()


def test_large_counts_are_scaled_instead_of_warned_about(caplog):
    config = quietly_resolved(caplog, "env=mancala", "paper=muzero")
    assert Builder.of(config).network().spec.observation_scale == 0.125

    resolved("env=mancala", "paper=muzero env.observation_scale=1")
    assert "Set env.observation_scale=0.125" in caplog.text


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ("search.num_simulations=200", {"search.num_simulations": 200}),
        ("learner.num_steps=20", {"learner.warmup_steps": 10}),
        ("targets=outcome", {"targets.td_steps": 1000}),
        ("network=mlp_wide", {"network.hidden_sizes": [256]}),
        ("network.size=large", {"network.num_channels": 64}),
        ("replay.max_env_steps=50000 learner.batch_size=100", {"learner.num_steps": 2_304}),
        ("runtime.minutes=3000", {"network.num_channels": 64, "search.num_simulations": 100}),
    ],
)
def test_settings_and_budgets_apply_to_a_paper(settings, expected):
    config = resolved(BOARD, f"paper=muzero_reanalyze runtime.device=cpu {settings}")
    assert values(config, expected) == expected


@pytest.mark.parametrize(
    ("task", "paper", "reason"),
    [
        (BOARD, "efficientzero", "one player who sees a screen"),
        pytest.param(ATARI, "alphazero", "searches the rules", marks=pytest.mark.atari),
        ("env=open_spiel env.game=pig", "muzero", "without chance"),
        ("env=open_spiel env.game=kuhn_poker", "muzero", "needs algorithm=seats"),
        ("env=pendulum", "muzero", "discrete actions"),
        (f"{BOARD} network=board", "muzero", "network of algorithm=muzero"),
        (f"{BOARD} algorithm=muzero", "muzero", "both state how to train"),
        ("experiment=tictactoe", "muzero", "both state how to train"),
    ],
)
def test_unsuitable_paper_says_why(task, paper, reason):
    with pytest.raises(ValueError, match=f"paper={paper} .*{reason}"):
        resolved(task, f"paper={paper}")


def test_paper_without_a_task_plays_tic_tac_toe():
    assert with_recipe(["paper=muzero"]) == ["env=tictactoe", "paper=muzero"]


@pytest.mark.medium
@pytest.mark.parametrize(
    "command",
    [
        f"paper=alphazero {OWN_GAME}",
        "paper=muzero_reanalyze env=tictactoe",
        pytest.param(f"paper=efficientzero {ATARI}", marks=pytest.mark.atari),
    ],
)
def test_paper_trains_without_a_warning(tmp_path, command):
    short = ("debug=smoke", "learner.num_steps=3", "evaluation.games=0")
    run = muzero.train(*command.split(), *short, f"run_dir={tmp_path / 'run'}")
    assert run.metrics["learner_step"][-1] == 3
    assert "WARNING" not in (run.folder / "train.log").read_text()
