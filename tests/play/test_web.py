"""The API over real HTTP: playing, rejecting invalid moves, and recovering from failures."""

import http.client
import json
import logging
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from muzero.play.errors import RequestError
from muzero.play.web import MAX_REQUESTS
from tests.play.games import TIC_TAC_TOE, make_session
from tests.play.served import Client, serving


def test_a_game_over_http(client):
    state = client.get("/api/state")
    assert state["turn"] == "person"
    assert state["board"]["rows"] == state["board"]["columns"] == 3
    assert [move["action"] for move in state["legal"]] == list(range(9))
    moved = client.post("move", version=state["version"], action=4)
    assert moved["turn"] == "agent"
    assert moved["board"]["cells"][4] == ["x", 0]
    assert moved["last_cells"] == [4]
    answered = client.post("agent", version=moved["version"])
    assert answered["turn"] == "person"
    assert len(answered["moves"]) == 2
    undone = client.post("undo", version=answered["version"])
    assert undone["moves"] == []
    assert undone["board"]["cells"] == [None] * 9


def test_analysis_response_matches_search(client):
    session = client.server.session
    reported = client.post("analyse", version=session.version)["analysis"]
    analysis = session.position.analysis
    assert reported["value"] == analysis.value
    assert reported["network_value"] == analysis.network_value
    assert reported["best_action"] == analysis.best_action
    assert (reported["made"], reported["planned"], reported["step"]) == (12, 12, 0)
    assert len(reported["moves"]) == 9
    for move in reported["moves"]:
        action = move["action"]
        assert move["cells"] == [action]
        assert move["visits"] == analysis.visits[action]
        assert move["q"] == float(analysis.qvalues[action])
        assert move["policy"] == float(analysis.policy[action])
        assert move["prior"] == float(analysis.prior[action])


def test_an_older_position_is_shown_with_its_search(client):
    session = client.server.session
    session.play(session.version, 4)
    session.play_agent(session.version)
    state = client.get("/api/state?ply=1")
    assert not state["is_newest"]
    assert state["analysis"]["best_action"] == session.moves[1].action
    assert client.get("/api/state")["analysis"] is None


def test_tree_lines_and_record(client):
    session = client.server.session
    session.change(session.version, side="both")
    for action in (4, 0, 8):
        session.play(session.version, action)
    session.analyse(session.version, 1)
    version = session.version
    top = client.get(f"/api/tree?version={version}&ply=1&node=0")["children"]
    assert sum(child["visits"] for child in top) == 12
    lines = client.get(f"/api/lines?version={version}&ply=1")
    assert [entry["action"] for entry in lines["played"]] == [0, 8]
    assert (
        lines["imagined"][0]["action"]
        == max(top, key=lambda child: (child["visits"], child["q"]))["action"]
    )
    assert client.get("/api/record")["actions"] == [4, 0, 8]


@pytest.mark.parametrize(
    ("name", "fields", "status", "code"),
    [
        ("move", {"action": 9}, 422, "illegal_move"),
        ("move", {"action": -1}, 422, "illegal_move"),
        ("move", {"action": "4"}, 400, "bad_value"),
        ("move", {"action": 4.0}, 400, "bad_value"),
        ("move", {"action": True}, 400, "bad_value"),
        ("move", {"action": 10**400}, 400, "bad_value"),
        ("move", {"action": None}, 400, "bad_value"),
        ("move", {}, 400, "bad_value"),
        ("move", {"action": 4, "more": 1}, 400, "bad_value"),
        ("move", {"action": 4, "version": -1}, 409, "stale"),
        ("move", {"action": 4, "version": None}, 400, "bad_value"),
        ("agent", {}, 409, "wrong_turn"),
        ("undo", {}, 409, "nothing_to_undo"),
        ("analyse", {"ply": 1}, 404, "unknown"),
        ("settings", {"simulations": 0}, 400, "bad_value"),
        ("settings", {"simulations": 10_001}, 400, "bad_value"),
        ("settings", {"step": 7}, 400, "bad_value"),
        ("settings", {"step": 9}, 404, "unknown"),
        ("settings", {"side": "third"}, 400, "bad_value"),
        ("settings", {"side": ["first"]}, 400, "bad_value"),
        ("new", {"moves": [4, 4]}, 422, "illegal_move"),
        ("new", {"moves": "4"}, 400, "bad_value"),
        ("new", {"moves": [0] * 10_001}, 400, "bad_value"),
        ("none", {}, 404, "unknown"),
    ],
)
def test_rejected_request_leaves_game_unchanged(client, name, fields, status, code):
    before = client.get("/api/state")
    body = {"version": before["version"], **fields}
    assert client.rejected("POST", f"/api/{name}", body) == (status, code)
    assert client.get("/api/state") == before


def test_internal_error_is_logged_but_not_exposed(client, monkeypatch, caplog):
    def broken(*_):
        raise RuntimeError("secret")

    monkeypatch.setattr("muzero.play.view.headline", broken)
    with caplog.at_level(logging.ERROR, "muzero.play.web"):
        status, _, answer = client.request("GET", "/api/state")
    assert (status, answer["error"]["code"]) == (500, "internal")
    assert "secret" not in json.dumps(answer)
    assert "secret" in caplog.text


def test_search_does_not_block_reads_and_is_cancelled_by_undo(client):
    """One request undoes a move while another is searching, so the search result is dropped."""
    session = client.server.session
    session.change(session.version, num_simulations=1000)
    session.play(session.version, 4)
    version = session.version
    entered, searching = threading.Event(), session.analyst.analyse

    def slow(state, step, simulations, is_cancelled):
        entered.set()
        for _ in range(3000):
            if is_cancelled():
                break
            threading.Event().wait(0.01)
        return searching(state, step, simulations, is_cancelled)

    session.analyst.analyse = slow
    try:
        with ThreadPoolExecutor(1) as pool:
            answer = pool.submit(client.rejected, "POST", "/api/agent", {"version": version})
            assert entered.wait(60)
            assert client.get("/api/state")["turn"] == "agent"
            assert client.post("undo", version=version)["turn"] == "person"
            assert answer.result(60) == (409, "stale")
    finally:
        del session.analyst.analyse
    assert session.moves == []


def test_closing_ends_searches_and_idle_connections():
    session = make_session(*TIC_TAC_TOE, side="second")
    entered, ended = threading.Event(), threading.Event()

    def endless(state, step, simulations, is_cancelled):
        entered.set()
        while not is_cancelled():
            threading.Event().wait(0.01)
        ended.set()
        raise RequestError("stale", "cancelled")

    session.analyst.analyse = endless
    with ThreadPoolExecutor(1) as pool, serving(session) as server:
        idle = socket.create_connection(("127.0.0.1", server.port), timeout=60)
        body = {"version": session.version}
        answer = pool.submit(Client(server).rejected, "POST", "/api/agent", body)
        assert entered.wait(60)
    assert ended.is_set()
    assert answer.result(60) == (409, "stale")
    assert idle.recv(1) == b""  # closed by the server
    idle.close()


def test_only_one_of_concurrent_moves_is_applied(client):
    version = client.server.session.version
    body = {"version": version, "action": 4}
    with ThreadPoolExecutor(8) as pool:
        answers = list(pool.map(lambda _: client.request("POST", "/api/move", body)[0], range(8)))
    assert sorted(answers) == [200] + [409] * 7
    assert len(client.server.session.moves) == 1


def test_excess_connections_are_dropped_and_server_recovers(client):
    held = [
        socket.create_connection(("127.0.0.1", client.server.port), timeout=60)
        for _ in range(MAX_REQUESTS)
    ]
    try:
        for connection in held:
            connection.sendall(b"GET /")  # leave the request incomplete
        with pytest.raises((http.client.RemoteDisconnected, ConnectionError)):
            for _ in range(1000):
                client.request("GET", "/api/state")
    finally:
        for connection in held:
            connection.close()
    for _ in range(1000):
        try:
            assert client.get("/api/state")["turn"] == "person"
            return
        except http.client.RemoteDisconnected, ConnectionError:
            threading.Event().wait(0.01)
    pytest.fail("the server stopped responding")
