"""An explicit setting holds, or the command fails and names one that works."""

import shlex

import pytest

from muzero.config.algorithms import algorithm_of
from muzero.config.checks.single import value_of
from tests.train.layouts import resolved

BOARD = "env=open_spiel env.game=tic_tac_toe"
KUHN = "env=open_spiel env.game=kuhn_poker"
CARTPOLE = "env=gym env.id=CartPole-v1"
CUSTOM = "network=custom network.target=tests.train.test_algorithm:Encoded"


def advised(error):
    program, *words = shlex.split(str(error.value).splitlines()[-1])
    assert program == "muzero-train"
    return " ".join(words)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("task", "settings", "cause"),
    [
        (BOARD, f"algorithm=muzero {CUSTOM}", "network=custom"),
        (BOARD, "algorithm=muzero network=resnet", "network=resnet"),
        (BOARD, "algorithm=muzero network.latent_size=8", "network.latent_size=8"),
        (BOARD, "algorithm=muzero network.transition=codes", "network.transition=codes"),
        (BOARD, "algorithm=muzero learner.latent_loss_weight=1", "learner.latent_loss_weight=1"),
        (BOARD, "algorithm=latent network=board", "network=board"),
        (BOARD, "algorithm=seats env.seats=false", "env.seats=false"),
        ("experiment=tictactoe", "algorithm=muzero", "experiment=tictactoe"),
        ("grid", "algorithm=muzero network=mlp", "network=mlp"),
        ("grid", "algorithm=latent network=grid", "network=grid"),
        (CARTPOLE, "algorithm=latent network.action_values=true", "network.action_values=true"),
        (CARTPOLE, "algorithm=action_values network.action_values=false", "action_values=false"),
        ("env=gym env.id=FrozenLake-v1", "algorithm=latent network.num_chance_codes=0", "codes=0"),
    ],
)
def test_conflict_is_rejected_with_a_command_that_works(task, settings, cause):
    with pytest.raises(ValueError, match=r"cannot (train|hold)") as error:
        resolved(task, settings)
    assert cause in str(error.value).splitlines()[0]
    resolved(advised(error))


def test_named_algorithm_does_not_turn_a_card_game_into_a_board_game():
    with pytest.raises(ValueError, match=r"hidden information.*algorithm=seats"):
        resolved(KUHN, "algorithm=latent")


@pytest.mark.medium
def test_counts_are_chosen_with_the_rules_too():
    config = resolved("counts", "search.dynamics=rules")
    assert algorithm_of(config).name == "muzero"


OPTIONS = {
    "search=puct": {"search.kind": "puct", "search.num_simulations": 50},
    "evaluation=none": {"evaluation.games": 0, "evaluation.interval": 0},
    "replay=prioritized": {"replay.prioritized": True},
    "reanalyze=off": {"reanalyze.fresh_fraction": 0.0},
    "learner.batch_size=48 seed=3": {"learner.batch_size": 48},
}


@pytest.mark.medium
@pytest.mark.parametrize(
    "task",
    [
        BOARD,
        "table",
        f"{CARTPOLE} replay.max_env_steps=5000",
        f"{CARTPOLE} replay.max_env_steps=5000 algorithm=latent",
        "experiment=tictactoe",
        "env=cartpole",
    ],
)
def test_options_hold_against_presets_and_automatic_choices(task):
    for option, expected in OPTIONS.items():
        config = resolved(task, option)
        assert {name: value_of(config, name) for name in expected} == expected


@pytest.mark.medium
def test_short_run_anneals_its_importance_weights_unless_told_otherwise():
    command = "env=open_spiel env.game=othello runtime.minutes=1"
    replay = resolved(command).replay
    assert (replay.prioritized, replay.final_importance_exponent) == (True, 1.0)
    replay = resolved(command, "replay.importance_exponent=0").replay
    assert (replay.importance_exponent, replay.final_importance_exponent) == (0.0, None)


def test_option_of_a_recipe_keeps_its_tuned_values():
    assert resolved("experiment=cartpole", "targets=td") == resolved("experiment=cartpole")


def test_network_keeps_its_widths_with_a_named_algorithm():
    config = resolved(KUHN, "algorithm=seats network=mlp_wide")
    assert config.network.hidden_sizes == [256]


@pytest.mark.medium
@pytest.mark.parametrize("layout", ["grid", "table", "sprites"])
@pytest.mark.parametrize("setting", ["search=puct", "search.num_simulations=50"])
def test_stated_search_is_that_of_self_play_and_evaluation(layout, setting):
    config = resolved(layout, setting)
    assert config.search.num_simulations == 50
    assert config.selfplay.num_simulations is None
    assert config.selfplay.max_depth is None
    assert config.evaluation.num_simulations is None
