"""Chance and hidden information are recognized, and nothing that looks ahead sees a secret."""

import random

import numpy as np
import pytest

from muzero.config.environments import GymConfig, OpenSpielConfig
from muzero.config.store import load_config, save_config
from muzero.envs.game import information
from muzero.envs.gym.check_copies import check_copies
from muzero.envs.gym.information import measure_information
from muzero.envs.interface import TASK, saved_interface
from muzero.envs.open_spiel.loading import load_any_game
from muzero.envs.registry import describe_env, make_env, make_game, make_reader, why_seats
from muzero.evaluation.evaluator import make_opponent
from muzero.evaluation.players import RolloutPlayer
from muzero.train.resolve.order import complete
from tests.own_games import guessing
from tests.own_games.games import after
from tests.train.commands import adapted

IDS = {
    "gymnasium": "tests.own_games.guessing:SecretsGuessing-v0",
    "pettingzoo": "tests.own_games.guessing:GuessingAEC",
    "alone": "tests.own_games.guessing:SecretsAlone-v0",
    "foreseen": "tests.own_games.guessing:SecretsForeseen-v0",
}
OPEN, CHANCE = (False, False, False), (True, False, False)
HIDDEN, PRIVATE = (True, True, False), (True, True, True)


def config_of(library="gymnasium", **kwargs):
    players = 1 if library == "alone" else 2
    return GymConfig(id=IDS[library], name="Guessing", kwargs=kwargs, num_players=players)


def game_of(library="gymnasium", **kwargs):
    return make_game(describe_env(config_of(library, **kwargs)))


def summary(found):
    return found.has_chance, found.has_hidden_information, found.private is not None


@pytest.mark.parametrize("market", [False, True], ids=["repeating", "unique"])
@pytest.mark.parametrize("library", ["gymnasium", "pettingzoo"])
@pytest.mark.parametrize(
    ("dice", "cards", "expected"),
    [
        (False, "open", OPEN),
        (True, "open", CHANCE),
        (False, "deck", HIDDEN),
        (True, "deck", HIDDEN),
        (False, "hands", PRIVATE),
        (True, "hands", PRIVATE),
    ],
)
def test_games_are_classified_and_opponents_see_no_secret(dice, cards, expected, library, market):
    game = game_of(library, dice=dice, cards=cards, market=market)
    assert summary(information(game)) == expected
    assert (why_seats(game.config) is not None) == (expected == PRIVATE)

    if expected in (HIDDEN, PRIVATE):
        for name in ("rollout:10", "alphabeta:2"):
            with pytest.raises(ValueError, match="would show it hidden information"):
                make_opponent(name, game)
        with pytest.raises(ValueError, match="would show it hidden information"):
            RolloutPlayer(10).select([after(game, 0)], [0])
    else:
        assert make_opponent("rollout:10", game).select([after(game, 0)], [0])[0] in range(3)


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("tic_tac_toe", OPEN),
        ("breakthrough", OPEN),
        ("pig", CHANCE),
        ("backgammon", CHANCE),
        ("kuhn_poker", PRIVATE),
        ("gin_rummy", PRIVATE),
        ("liars_dice", PRIVATE),
        ("phantom_ttt", (False, True, True)),
    ],
)
def test_open_spiel_games_are_classified(name, expected):
    config = OpenSpielConfig(game=name)
    assert summary(information(load_any_game(config))) == expected
    assert (why_seats(config) is not None) == expected[2]
    if expected[1]:
        with pytest.raises(ValueError, match="hidden information"):
            make_game(config)


@pytest.mark.parametrize(
    ("cards", "expected"),
    [
        ("drawn", CHANCE),
        pytest.param("reshuffled", CHANCE, marks=pytest.mark.medium),
        ("first_hand", PRIVATE),
        ("drawn_hand", PRIVATE),
        ("moves", (False, True, True)),
    ],
)
def test_a_card_is_hidden_only_between_its_draw_and_its_sight(cards, expected):
    assert summary(measure_information(config_of(cards=cards))) == expected


@pytest.mark.parametrize(
    "source", ["imported", "Random", "RandomState", "random", "np.random", "module"]
)
def test_every_usual_generator_is_tested_and_restored(source):
    guessing.MODULE_RNG.bit_generator.state = np.random.PCG64(0).state
    factories = np.random.default_rng, np.random.RandomState, random.seed, random.Random.seed
    assert summary(measure_information(config_of(source=source, dice=True))) == CHANCE
    assert summary(measure_information(config_of(source=source, cards="deck"))) == HIDDEN
    assert factories == (
        *(np.random.default_rng, np.random.RandomState, random.seed, random.Random.seed),
    )
    assert isinstance(guessing.MODULE_RNG.bit_generator, np.random.PCG64)


def test_the_global_generators_are_left_as_they_were():
    before = random.getstate(), np.random.get_state()[1].tolist()
    measure_information(config_of(source="random", cards="drawn", market=False))
    assert (random.getstate(), np.random.get_state()[1].tolist()) == before


@pytest.mark.parametrize("source", ["PCG64", "system"])
def test_other_generators_are_judged_by_repeated_starts_and_copies(source):
    fixed = {"source": source, "market": False}
    assert summary(measure_information(config_of(**fixed, dice=True))) == CHANCE
    assert summary(measure_information(config_of(**fixed, cards="deck"))) == HIDDEN

    untestable = measure_information(config_of(source=source, dice=True))
    assert untestable.has_chance and "cannot be tested" in untestable.hidden
    assert why_seats(config_of(source=source)) is None
    assert "cannot be tested" in why_seats(config_of("pettingzoo", source=source))


def test_a_declaration_overrides_the_test():
    is_open = config_of(source="PCG64", declared={"has_hidden_information": False})
    assert summary(measure_information(is_open)) == OPEN
    is_hidden = config_of(market=False, declared={"has_hidden_information": True})
    assert measure_information(is_hidden).has_hidden_information


def test_dice_that_copies_foresee_are_hidden_information():
    found = measure_information(config_of("foreseen", dice=True, market=False))
    assert "copies foresee them" in found.hidden


def test_rounded_observations_of_a_chaotic_system_hide_nothing():
    assert summary(measure_information(GymConfig(id="Pendulum-v1"))) == OPEN
    assert summary(measure_information(GymConfig(id="Blackjack-v1"))) == HIDDEN


def test_a_person_is_not_shown_the_rendered_deck():
    for cards, is_rendered in (("open", True), ("deck", False)):
        game = game_of(cards=cards, market=False)
        assert ("deck" in make_reader(game).read(after(game, 0)).text) == is_rendered


def test_seats_pay_a_game_that_cannot_step_finished_agents():
    config = config_of("pettingzoo", cards="hands")
    config.seats, config.num_players = True, 1
    env = make_env(describe_env(config), 4)
    env.reset(0)
    for _ in range(2 * guessing.NUM_MOVES):
        step = env.step(np.zeros(4, np.int32))
    assert step.terminated.all()


def resolved(library, *settings, **kwargs):
    env = "pettingzoo" if library == "pettingzoo" else "gym"
    options = [f"+env.kwargs.{name}={value}" for name, value in kwargs.items()]
    return complete(adapted(f"env={env}", f"env.id={IDS[library]}", *options, *settings))


@pytest.mark.medium
@pytest.mark.parametrize("library", ["gymnasium", "pettingzoo"])
@pytest.mark.parametrize(
    ("kwargs", "has_chance", "is_hidden"),
    [({}, False, False), ({"dice": True}, True, False), ({"cards": "deck"}, True, True)],
)
def test_a_run_learns_the_chance_of_positions_that_never_repeat(
    library, kwargs, has_chance, is_hidden
):
    config = resolved(library, **kwargs)
    task = saved_interface(config.env)[TASK]
    assert (task["has_chance"], task["has_hidden_information"]) == (has_chance, is_hidden)
    assert (config.search.max_learned_depth or config.search.max_depth) == (
        1 if has_chance else None
    )


@pytest.mark.medium
def test_private_cards_get_seats_or_are_rejected():
    assert resolved("pettingzoo", cards="hands").env.seats
    with pytest.raises(ValueError, match="write it as a PettingZoo AECEnv"):
        resolved("gymnasium", cards="hands")
    assert not resolved("gymnasium", "env.seats=false", cards="hands").env.seats


@pytest.mark.medium
@pytest.mark.parametrize("library", ["gymnasium", "pettingzoo", "alone"])
@pytest.mark.parametrize("settings", [[], ["env.stochastic=true"]])
def test_a_search_with_the_rules_is_rejected_for_a_hidden_deck(library, settings):
    with pytest.raises(ValueError, match="would show it hidden information"):
        resolved(library, "search.dynamics=rules", *settings, cards="deck", dice=True)


@pytest.mark.medium
def test_only_a_run_that_was_saved_with_the_rules_may_search_a_hidden_deck(tmp_path, caplog):
    config = resolved("alone", "algorithm=latent", "reanalyze=off", cards="deck", market=False)
    path = save_config(config, tmp_path)
    with pytest.raises(ValueError, match="would show it hidden information"):
        check_copies(load_config(tmp_path, ["search.dynamics=rules"]).env, quick=True)

    text = path.read_text().replace("config_version: 1\n", "")
    path.write_text(text.replace("dynamics: learned", "dynamics: rules"))
    check_copies(load_config(tmp_path).env, quick=True)
    assert "so its scores are too high" in caplog.text


def test_a_saved_game_with_a_misplaced_declaration_can_still_be_tested(monkeypatch):
    monkeypatch.setattr(guessing.Guessing, "action_layout", [None] * 3, raising=False)
    assert summary(measure_information(config_of(market=False))) == OPEN
