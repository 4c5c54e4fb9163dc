"""A person's view of a game with seats, in the terminal, over HTTP and in a browser."""

import numpy as np
import pytest

from muzero.algorithms.seats.play import SeatSession, play_in_terminal
from muzero.cli.play import PlayArguments, play
from muzero.config.environments import OpenSpielConfig
from muzero.envs.registry import make_spec
from tests.play.browser import Browser, missing
from tests.play.served import Client, serving


class Caller:
    """Plays action 1, whatever its cards: it bets in Kuhn poker, and calls in Leduc."""

    def reseed(self, seed):
        pass

    def act(self, frame, legal):
        return np.ones(1, np.int32)


def session_of(game, seed=0, side="first"):
    config = OpenSpielConfig(game=game, name=game, seats=True)
    return SeatSession(Caller(), config, make_spec(config), side=side, seed=seed)


def differing_only_in_the_agents_card():
    by_own_card = {}
    for seed in range(20):
        session = session_of("kuhn_poker", seed, "second")
        agents, own = session._game.state.history()[:2]
        by_own_card.setdefault(own, {})[agents] = session
    return by_own_card[1][0], by_own_card[1][2]


def test_no_response_depends_on_a_hidden_card_before_the_end():
    before, after = [], []
    for session in differing_only_in_the_agents_card():
        with serving(session) as server:
            client = Client(server)
            before.append([client.get("/"), client.get("/api/state")])
            for name in ("record", "tree", "lines"):
                assert client.rejected("GET", f"/api/{name}") == (404, "unknown")
            for name in ("undo", "analyse", "agent", "settings"):
                assert client.rejected("POST", f"/api/{name}", {"version": 0}) == (404, "unknown")
            move = {"version": 0, "action": 7}
            assert client.rejected("POST", "/api/move", move) == (422, "illegal_move")
            after.append(client.post("move", version=0, action=1))
    assert before[0] == before[1]
    assert [view["returns"] for view in after] == [[-2, 2], [2, -2]]
    assert [view["text"] for view in after] == ["0 1 bb", "2 1 bb"]


def test_the_terminal_shows_the_same_until_the_showdown():
    outputs = []
    for session in differing_only_in_the_agents_card():
        lines, shown = iter(["raise", "s 3", "bet", "q"]), []
        play_in_terminal(session, lambda prompt, lines=lines: next(lines), shown.append)
        outputs.append(shown)
    assert outputs[0][:-2] == outputs[1][:-2]
    assert "not a legal move" in outputs[0][-4]
    assert "a seat from 1 to 2" in outputs[0][-3]
    assert [shown[-1].split(";")[0] for shown in outputs] == [
        "Game over. Your return is 2",
        "Game over. Your return is -2",
    ]


def test_the_command_plays_a_run(kuhn, monkeypatch, capsys):
    from io import StringIO

    monkeypatch.setattr("sys.stdin", StringIO("bet\n"))
    play(PlayArguments(run=str(kuhn)), [])
    assert "Game over. Your return is" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.browser
@pytest.mark.skipif(bool(missing()), reason=missing() or "nothing is missing")
def test_a_hand_of_leduc_in_the_browser():
    session, browser = session_of("leduc_poker"), Browser(width=390)
    own, agents = session._game.state.history()
    try:
        with serving(session) as server:
            browser.page.goto(server.url)
            browser.wait("table !== null")
            for version in (1, 2):
                assert f"[Private: {own}]" in browser.text("#text")
                assert f"[Private: {agents}]" not in browser.text("body")
                assert browser.texts("#legal button") == ["Call", "Raise"]
                assert browser.too_wide() == []
                browser.page.get_by_role("button", name="Raise").click()
                browser.wait(f"table.version === {version}")
            assert browser.text("#headline").startswith("Game over")
            assert browser.text("#count") == "1"
            browser.page.select_option("#seat", "2")
            browser.wait("table.seat === 2")
            assert browser.text("#headline") == "Your move"
            assert browser.errors == []
    finally:
        browser.close()
