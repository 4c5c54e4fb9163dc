"""Until a game is over, nothing that a person gets depends on what is hidden from them."""

import json

import pytest

from muzero.algorithms.seats.play import SeatSession, play_in_terminal
from muzero.config.environments import GymConfig
from muzero.envs.registry import describe_env, make_spec
from muzero.play.api import GAME, ask
from muzero.play.errors import RequestError
from tests.own_games.guessing import NUM_MOVES
from tests.play.games import make_session
from tests.play.test_records import post
from tests.play.test_terminal import run_terminal
from tests.seats.test_play import Caller


def guessing(cards, *settings):
    return make_session(
        *("env=gym", "env.id=tests.own_games.guessing:SecretsGuessing-v0", "env.num_players=2"),
        *("network=mlp", f"+env.kwargs={{cards:{cards},market:false}}", *settings),
    )


@pytest.fixture(scope="module")
def shared():
    return guessing("hands")


@pytest.fixture
def session(shared):
    post(shared, "new", side="first")
    post(shared, "settings", step=5)  # its values depend on the observation
    return shared


def seed_with(session, hands):
    game = session.game
    return next(x for x in range(99) if game.row_at(game.start(x)).unwrapped.rules.hands == hands)


def all_answers(session):
    """Returns the response or the error of each request that changes no move, and the terminal."""
    requests = [("record", {}), ("undo", {"version": session.version})]
    for ply in range(len(session.positions)):
        place = {"version": session.version, "ply": ply}
        requests += [("analyse", place), ("state", {"ply": ply}), ("lines", place)]
        requests += [("tree", place | {"node": node}) for node in (0, 1)]
    answers = []
    for name, fields in requests:
        try:
            answers.append(ask(GAME, session, name, fields) | {"version": 0, "can_restore": False})
        except RequestError as error:
            answers.append(str(error))
    if session.is_persons_turn:
        answers.append(run_terminal(session, "h", "m", "r", "u"))
    return json.dumps(answers)


@pytest.mark.parametrize(
    ("side", "hands", "moves"),
    [
        ("first", ([0, 1], [0, 2]), ([], [])),
        ("first", ([0, 1], [0, 2]), ([0], [0])),
        ("first", ([0, 1], [0, 2]), ([0, 1], [0, 2])),
        ("second", ([1, 0], [2, 0]), ([], [])),
        ("second", ([1, 0], [2, 0]), ([1], [2])),
    ],
)
def test_no_answer_depends_on_the_agents_card_or_move(session, side, hands, moves):
    answers = []
    for dealt, played in zip(hands, moves, strict=True):
        post(session, "new", side=side, actions=[seed_with(session, dealt), *played])
        answers.append(all_answers(session))
    assert answers[0] == answers[1]


def test_no_answer_depends_on_the_order_of_a_deck():
    session = guessing("deck")
    answers = set()
    for seed in range(4):
        post(session, "new", actions=[seed])
        answers.add(all_answers(session))
    assert len(answers) == 1


def test_the_person_gets_their_card_and_hints_and_at_the_end_everything(session):
    state = post(session, "new", actions=[seed_with(session, [2, 1])])
    assert state["board"]["text"].endswith(" 2]")
    assert post(session, "analyse")["analysis"]["made"] == 12

    shown = run_terminal(session, "0")
    assert "The agent's move: hidden" in shown and " 1]" not in shown and "value" not in shown
    assert ask(GAME, session, "state", {"ply": 1})["analysis"] is None

    run_terminal(session, *["0"] * (NUM_MOVES // 2 - 1))
    assert len(session.record()["actions"]) == 1 + NUM_MOVES
    state = post(session, "analyse", ply=1)
    assert state["board"]["text"].endswith(" 1]") and state["moves"][1]["action"] is not None


def test_changing_sides_deals_again(session):
    post(session, "move", action=0)
    seed = session.position.state.history()[0]
    assert post(session, "settings", side="both")["moves"] == []
    assert session.position.state.history() != [seed]
    assert post(session, "restore")["settings"]["side"] == "first"


def test_there_are_no_hints_if_the_network_also_sees_the_agents_observations():
    session = guessing("hands", "env.num_stacked_frames=2")
    assert {x["source"] for x in post(session, "new", moves=[0, 0])["values"]} == {"hidden"}
    with pytest.raises(RequestError, match="would reveal hidden information"):
        post(session, "analyse")


def pettingzoo_seat(seed, **settings):
    options = {"cards": "hands", "market": False}
    name = "tests.own_games.guessing:GuessingAEC"
    config = describe_env(GymConfig(id=name, kwargs=options, seats=True, **settings))
    return SeatSession(Caller(), config, make_spec(config), side="second", seed=seed)


def test_a_pettingzoo_seat_sees_only_its_own_observation():
    session = pettingzoo_seat(0)
    texts = {}
    for _ in range(100):
        session.new_game(session.version)
        hands = session._game._env.game.rules.hands
        view = session.view() | {"version": 0}
        assert view["text"].endswith(f" {hands[1]}]")
        texts.setdefault(hands[1], {})[hands[0]] = json.dumps(view)
    assert all(len(by_card) == 3 and len({*by_card.values()}) == 1 for by_card in texts.values())

    while session.view()["returns"] is None:
        session.play(session.version, hands[0])
    result = float(hands[1] != 1)  # the agent always guesses 1
    assert session.view()["returns"] == [-result, result]


def test_a_seat_game_at_its_move_limit_says_so():
    lines, shown = iter(["0", "q"]), []
    play_in_terminal(pettingzoo_seat(0, max_episode_steps=3), lambda _: next(lines), shown.append)
    assert shown[-1].startswith("Stopped at the move limit.")
