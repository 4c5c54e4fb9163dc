"""The page in a real browser: mouse, keyboard, phone-sized screens and error handling."""

import re
import threading
from contextlib import contextmanager
from dataclasses import replace

import pyspiel
import pytest

from muzero.play.web import PlayServer
from tests.play.browser import Browser, missing
from tests.play.games import (
    CONNECT_FOUR,
    DEAD_STONE,
    GO,
    HEX,
    PASS,
    TIC_TAC_TOE,
    custom,
    make_session,
)
from tests.play.served import serving
from tests.play.test_episode import Corridor, make_episode

pytestmark = [
    pytest.mark.slow,
    pytest.mark.browser,
    pytest.mark.skipif(bool(missing()), reason=missing() or "nothing is missing"),
]
BREAKTHROUGH = ("env=open_spiel", "env.game=breakthrough", "env.parameters.rows=5",
                "env.parameters.columns=5", "network=mlp")  # fmt: skip
NINE_MENS_MORRIS = ("env=open_spiel", "env.game=nine_mens_morris", "network=mlp")
TWENTY_FORTY_EIGHT = ("env=open_spiel", "env.game=2048", "network=mlp")
READY = "typeof game !== 'undefined' && game && !ui.busy"
LOST = [0, 3, 0, 3, 1, 3, 1, 3]
"""Connect Four moves after which the second player has four in the fourth column."""


@pytest.fixture(scope="module")
def browser():
    browser = Browser()
    yield browser
    browser.close()


@contextmanager
def page(browser, *game, moves=(), address="", **options):
    """Open the page of a new session after `moves`. Any browser error fails the test."""
    session = make_session(*game, **options)
    session.new_game(session.version, moves)
    browser.errors.clear()
    browser.requests.clear()
    with serving(session) as server:
        browser.page.goto(server.url + address)
        browser.wait(READY)
        try:
            yield session
            assert browser.errors == []
            assert all(url.startswith((server.url, "data:")) for url in browser.requests)
        finally:
            browser.page.evaluate("localStorage.clear()")
            browser.page.goto("about:blank")


@pytest.mark.parametrize(("side", "colour"), [("first", "black"), ("second", "white")])
def test_chess_is_shown_from_the_side_of_the_person(browser, side, colour):
    def box(selector):
        return browser.page.locator(selector).bounding_box()

    with page(browser, "env=chess", "network=mlp", side=side, num_simulations=2):
        browser.wait("game.turn === 'person' && !ui.busy")
        assert colour in browser.text("#headline")
        king = "e8" if colour == "black" else "e1"
        assert box(f"[aria-label^='{king}:']")["y"] > box("[aria-label^='e4:']")["y"]
        browser.page.evaluate("ui.cursor = 27")
        browser.press("ArrowRight")
        assert (
            box(f"[data-cell='{browser.value('ui.cursor')}']")["x"] > box("[data-cell='27']")["x"]
        )


def test_othello_shows_legal_moves_and_the_disc_count(browser):
    with page(browser, "env=othello", "network=mlp", moves=[37, 43, 18, 19]):
        dots = "[...document.querySelectorAll('.dot')].map((dot) => +dot.parentNode.dataset.cell)"
        assert browser.value(dots) == browser.value("game.legal.map((move) => move.action)") != []
        assert browser.texts("#discs > span") == ["Black 4", "White 4"]
        browser.press("[")
        browser.wait("game.shown === 3")
        assert browser.texts("#discs > span") == ["Black 5", "White 2"]
    with page(browser, *TIC_TAC_TOE):
        assert not browser.page.is_visible("#discs") and browser.texts(".dot") == []


def test_play_with_mouse_and_analysis_hidden(browser):
    with page(browser, *TIC_TAC_TOE) as session:
        assert browser.text("#headline") == "Your turn (X)"
        browser.page.click('[data-cell="4"]')
        browser.wait("game.moves.length === 2 && !ui.busy")
        assert session.moves[0].action == 4
        answer = "abc"[session.moves[1].action % 3] + "123"[session.moves[1].action // 3]
        assert browser.text("#note") == f"The agent played {answer}."
        assert not browser.page.is_visible("#roots")
        assert browser.texts(".number") == []
        browser.page.click("#hint")
        browser.wait("game.analysis && !ui.busy")
        best = session.position.analysis.best_action
        assert browser.value("document.querySelector('.hint').parentNode.dataset.cell") == str(best)
        browser.page.click("#undo")
        browser.wait("game.moves.length === 0 && !ui.busy")


def test_loss_is_announced_and_winning_line_marked(browser):
    with page(browser, *CONNECT_FOUR, moves=LOST):
        assert browser.text("#headline") == "You lost"
        marked = (
            "[...document.querySelectorAll('.winner')].map((cell) => Number(cell.dataset.cell))"
        )
        assert browser.value(marked) == [17, 24, 31, 38]
        assert "player 0" not in browser.text("body")
        label = browser.page.get_attribute('[data-cell="17"]', "aria-label")
        assert label == "column 4, row 4: red, part of the win, last move"
        assert browser.texts("#moves button") == ["1", "4", "1", "4", "2", "4", "2", "4"]


def test_undo_restores_previous_game(browser):
    with page(browser, *TIC_TAC_TOE, moves=[4, 0]) as session:
        browser.page.select_option("#side", "second")
        browser.wait("game.moves.length === 1 && game.turn === 'person' && !ui.busy")
        assert session.moves[0].is_agents
        assert browser.text("#headline") == "Your turn (O)"
        browser.press("u")
        browser.wait("game.moves.length === 2 && !ui.busy")
        assert [move.action for move in session.moves] == [4, 0]
        assert session.side == "first"


def test_undo_restores_a_custom_game_that_then_continues(browser):
    with page(browser, *custom("Race"), moves=[1, 1]) as session:
        history = session.position.state.history()
        browser.press("n")
        browser.wait("game.moves.length === 0 && !ui.busy")
        browser.press("u")
        browser.wait("game.moves.length === 2 && !ui.busy")
        for side in ("both", "first"):
            browser.page.select_option("#side", side)
            browser.wait(f"game.settings.side === '{side}' && !ui.busy")
        assert session.position.state.history() == history
        browser.page.click("#others button")
        browser.wait("game.moves.length === 4 && !ui.busy")


def test_a_double_click_passes_once_and_no_control_moves(browser):
    def boxes():
        return [browser.page.locator(x).bounding_box() for x in ("#undo", "#others button")]

    with page(browser, *GO, side="both") as session:
        before = boxes()
        browser.page.hover("#others button")
        for count in (1, 2):  # the second half of the double click follows the server's answer
            browser.page.mouse.down(click_count=count)
            browser.page.mouse.up(click_count=count)
            browser.wait("game.moves.length > 0 && !ui.busy")
        assert [move.action for move in session.moves] == [PASS]
        browser.page.click("#others button")
        browser.wait("game.turn === 'over' && !ui.busy")
        assert "plus 0.5 komi: white by 0.5" in browser.text("#note")
        assert boxes() == before


def test_a_pass_that_would_lose_needs_a_confirmation(browser):
    with page(browser, *GO, side="both", moves=DEAD_STONE) as session:
        browser.page.dblclick("#others button")
        assert "Capture dead stones" in browser.text("#warning-text")
        browser.press("Enter")
        assert not browser.page.is_visible("#warning-text")
        assert len(session.moves) == len(DEAD_STONE)
        browser.page.click("#others button")
        browser.page.click("#anyway")
        browser.wait(f"game.moves.length === {len(DEAD_STONE) + 1}")


def test_chess_marks_captures_offers_the_queen_first_and_follows_the_moves(browser):
    def cell(square):
        return f"[aria-label^='{square}:']"

    def captures(square):
        browser.page.click(cell(square))
        return browser.value(
            "[...document.querySelectorAll('.capture')].map((x) => x.parentNode.ariaLabel[0])"
        )

    line = (
        "a4 h6 a5 h5 a6 h4 axb7 h3 e3 Nf6 e4 Ng8 Nc3 Nf6 Nb5 Ng8 Na3 Nf6 Nc4 Ng8 Ne3 Nf6 Nf5 Ng8 "
        "Ng3 Nf6 N3e2 Ng8 Nf4 Nf6 e5 d5"
    )
    state = pyspiel.load_game("chess").new_initial_state()
    for name in line.split():
        state.apply_action(state.parse_move_to_action(name))
    with page(browser, "env=chess", "network=mlp", side="both", moves=state.history()):
        last, frame = (browser.page.locator(x).last.bounding_box() for x in ("#moves li", "#moves"))
        assert browser.value("document.getElementById('moves').scrollTop") > 0
        assert last["y"] + last["height"] <= frame["y"] + frame["height"] + 1
        assert browser.texts("#moves li")[-1] == "32.d5"
        assert captures("e5") == ["d", "f"]  # d6 is en passant
        assert captures("b7") == ["a", "c"]
        browser.page.click(cell("a8"))
        assert [name[5] for name in browser.texts("#choices button")] == list("QRBN")


def test_a_note_is_shown_while_the_timed_search_is_compiled(browser):
    with page(browser, *TIC_TAC_TOE, address="#analysis") as session:
        is_compiled = threading.Event()
        session.analyst.warm_up = lambda *_: is_compiled.wait(60)
        browser.page.fill("#seconds", "2")
        browser.press("Enter")
        assert browser.text("#note").startswith("Preparing the search")
        assert session.seconds is None
        is_compiled.set()
        browser.wait("game.settings.seconds === 2 && !ui.busy")


def test_a_move_has_the_same_value_in_the_table_the_line_and_the_tree(browser):
    with page(browser, *TIC_TAC_TOE, side="both", moves=[4], address="#analysis",
              num_simulations=60) as session:  # fmt: skip
        session.change(session.version, step=5)  # the untrained network's values are all 0
        browser.page.reload()
        browser.wait(READY)
        browser.press("h")
        browser.wait("game.analysis && !ui.busy")
        browser.page.hover("#roots tbody tr")
        line = browser.texts("#line tbody td:nth-child(2)")
        assert browser.texts("#roots tbody td:nth-child(4)")[0] == line[0] != "0.00"
        assert f"The best move has q {line[0]}" in browser.text("#search-text")
        node = browser.page.locator("#tree > details")
        for step, q in zip(browser.value("game.analysis.moves[0].line")[:2], line[:2], strict=True):
            node.locator("> summary").click()
            node = node.locator("> details, > .leaf", has_text=re.compile(f"^{step['label']}:"))
            assert node.text_content().startswith(
                f"{step['label']}: {step['visits']} visits, q {q}"
            )
        assert browser.text("#tree-of") == "from O's side"


def test_shortcuts_work_after_choosing_a_strength(browser):
    with page(browser, *TIC_TAC_TOE) as session:
        browser.page.click("#strengths label:has-text('Easy')")
        browser.wait("game.settings.strength === 'easy' && !ui.busy")
        browser.press("ArrowRight", "Enter")
        browser.wait("game.moves.length === 2 && !ui.busy")
        assert (session.strength, session.moves[0].action) == ("easy", 1)
        browser.page.focus("#strengths input:checked")  # as with the Tab key
        browser.press("ArrowRight")
        browser.wait("game.settings.strength === 'medium' && !ui.busy")
        browser.press("u")
        browser.wait("game.moves.length === 0")


def test_analysis_switch_shows_panels_and_persists(browser):
    with page(browser, *TIC_TAC_TOE, side="both") as session:
        browser.page.click("#switch")
        assert browser.page.is_visible("#roots")
        browser.page.reload()
        browser.wait(READY)
        assert browser.page.is_visible("#roots")
        browser.page.click("#hint")
        browser.wait("game.analysis && !ui.busy")
        analysis = session.position.analysis
        on_board = browser.value(
            "Object.fromEntries([...document.querySelectorAll('.cell')]"
            ".filter((c) => c.querySelector('.number'))"
            ".map((c) => [c.dataset.cell, c.querySelector('.number').textContent]))"
        )
        assert on_board == {str(a): str(n) for a, n in enumerate(analysis.visits.tolist()) if n}
        assert len(browser.texts("#roots tbody tr")) == analysis.legal.sum()
        browser.press("l")
        browser.page.reload()
        browser.wait(READY)
        assert not browser.page.is_visible("#roots")


def test_play_with_keyboard_only(browser):
    with page(browser, *TIC_TAC_TOE, address="#analysis") as session:
        browser.press("ArrowRight", "ArrowDown", "Enter")
        browser.wait("game.moves.length === 2 && !ui.busy")
        assert session.moves[0].action == 4
        focused = "document.activeElement.getAttribute('aria-label')"
        assert browser.value(focused).startswith("b2: X")
        outline = "getComputedStyle(document.activeElement.querySelector('.cursor')).visibility"
        assert browser.value(outline) == "visible"
        browser.press("h")
        browser.wait("game.analysis && !ui.busy")
        shown = browser.value("ui.overlay")
        browser.press("o")
        assert browser.value("ui.overlay") != shown
        free = next(cell for cell in range(9) if cell not in (4, session.moves[1].action))
        browser.press(str(free + 1))
        browser.wait("game.moves.length >= 3 && !ui.busy")
        assert session.moves[2].action == free
        browser.press("u")
        browser.wait("game.moves.length === 2 && !ui.busy")
        browser.press("[")
        browser.wait("game.shown === 1 && !ui.busy")
        assert browser.page.is_visible("#back")
        browser.press("Escape")
        browser.wait("game.is_newest && !ui.busy")
        browser.press("r")
        browser.wait("document.getElementById('record-dialog').open")
        record = browser.value("JSON.parse(document.getElementById('record-area').value).actions")
        assert record == session.position.state.history()
        browser.press("Escape")
        browser.wait("!document.getElementById('record-dialog').open")
        browser.press("n")
        browser.wait("game.moves.length === 0")


def test_lines_tree_and_blunders(browser):
    moves = [0, 3, 1, 4, 2]
    with page(browser, *TIC_TAC_TOE, side="both", num_simulations=40, moves=moves) as session:
        browser.page.click("#switch")
        browser.press("g")
        browser.wait("game.unsearched === 0 && !ui.busy")
        browser.press("[")
        browser.wait("game.shown === 4 && !ui.busy")
        browser.page.hover("#roots tbody tr:nth-child(2)")
        second = browser.value("game.analysis.moves[1].line.map((step) => step.label)")
        lines = browser.texts("#line tbody td:first-child")
        assert [line.split(" ")[1] for line in lines] == second
        assert browser.texts(".steptext")[0] == "1"
        browser.page.click("#tree summary")
        browser.wait("document.querySelectorAll('#tree details details, #tree .leaf').length > 1")
        nodes = browser.texts("#tree > details > details > summary, #tree > details > .leaf")
        assert len(nodes) == (session.positions[4].analysis.visits > 0).sum()
        browser.wait("document.querySelectorAll('#played tbody tr').length === 1")
        assert browser.texts("#played tbody td:first-child") == ["1. c1"]
        marks = browser.value("game.moves.map((move) => move.mark)")
        flags = len([mark for mark in marks if mark])
        assert browser.value("document.querySelectorAll('#values .flag').length") == flags


def test_connect_four_column_is_chosen_by_click_or_digit(browser):
    with page(browser, *CONNECT_FOUR, side="both", num_simulations=4) as session:
        browser.page.click('[data-cell="3"]')  # the top of a column
        browser.wait("game.moves.length === 1 && !ui.busy")
        browser.press("4")
        browser.wait("game.moves.length === 2 && !ui.busy")
        assert [move.action for move in session.moves] == [3, 3]
        assert browser.page.locator('[data-cell="31"] .piece.red').count() == 1


def test_hex_and_moves_from_one_cell_to_another(browser):
    with page(browser, *HEX, side="both", num_simulations=4, moves=[1, 0, 4, 3]) as session:
        browser.page.click('[data-cell="7"]')
        browser.wait("game.moves.length === 5 && !ui.busy")
        assert session.position.is_over
        assert browser.text("#headline") == "Black won"
        assert browser.value("game.winning_cells") == [1, 4, 7]
    with page(browser, *BREAKTHROUGH, side="both", num_simulations=4) as session:
        start, end = browser.value("game.legal[0].cells")
        browser.page.click(f'[data-cell="{start}"]')
        browser.wait("ui.picked.length === 1")
        browser.page.click(f'[data-cell="{end}"]')
        browser.wait("game.moves.length === 1 && !ui.busy")
        assert session.moves[0].cells == [start, end]


def test_moves_without_a_cell_have_buttons_or_a_list(browser):
    with page(browser, *NINE_MENS_MORRIS, side="both", num_simulations=4) as session:
        assert "Men to deploy" in browser.text("#board pre")
        browser.page.select_option("#list", "7")
        browser.page.click("#list-play")
        browser.wait("game.moves.length === 1 && !ui.busy")
        assert session.moves[0].action == 7
    with page(browser, *TWENTY_FORTY_EIGHT, num_simulations=4) as session:
        name = browser.texts("#others button")[0]
        browser.page.click("#others button")
        browser.wait("game.moves.length === 1 && !ui.busy")
        assert session.moves[0].name == name


def test_click_on_outdated_position_shows_message(browser):
    with page(browser, *TIC_TAC_TOE, side="both") as session:
        session.play(session.version, 0)  # a move from another window
        browser.page.click('[data-cell="4"]')
        browser.wait("document.getElementById('note').textContent.includes('changed in the')")
        assert len(session.moves) == 1
        assert browser.value("game.moves.length") == 1
        browser.errors.clear()  # the browser logs the error response


def test_unloadable_checkpoint_shows_error(browser):
    with page(browser, *TIC_TAC_TOE, address="#analysis") as session:
        browser.page.select_option("#step", "5")
        browser.wait("game.settings.step === 5 && !ui.busy")
        assert session.step == 5
        browser.page.select_option("#step", "9")
        browser.wait("document.getElementById('note').textContent.includes('cannot be loaded')")
        browser.wait("!ui.busy")
        assert browser.page.input_value("#step") == "5"
        browser.errors.clear()


def test_a_game_is_watched_to_its_end(browser):
    with page(browser, *TIC_TAC_TOE, side="watch", num_simulations=4) as session:
        browser.page.select_option("#speed", "1000")
        browser.page.click("#play")
        browser.wait("game.turn === 'over' && !ui.busy")
        assert session.position.is_over
        assert browser.text("#headline") in ("X won", "O won", "A draw")


@pytest.mark.parametrize(
    "game",
    [TIC_TAC_TOE, CONNECT_FOUR, HEX, NINE_MENS_MORRIS, TWENTY_FORTY_EIGHT],
    ids=["tic_tac_toe", "connect_four", "hex", "nine_mens_morris", "2048"],
)
def test_page_fits_phone_screen(browser, game):
    browser.page.set_viewport_size({"width": 390, "height": 844})
    try:
        with page(browser, *game, side="both"):
            assert browser.too_wide() == []
            browser.page.click("#switch")
            browser.page.click("#hint")
            browser.wait("game.analysis && !ui.busy")
            browser.page.click("#tree summary")
            browser.wait("document.querySelectorAll('#tree .leaf, #tree details').length > 1")
            assert browser.too_wide() == []
    finally:
        browser.page.set_viewport_size({"width": 1280, "height": 800})


def test_stopped_server_shows_error(browser):
    session = make_session(*TIC_TAC_TOE, side="both")
    with PlayServer(session) as server:
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        browser.page.goto(server.url)
        browser.wait(READY)
        server.shutdown()
        thread.join()
    browser.page.click('[data-cell="4"]')
    browser.wait("document.getElementById('note').textContent.includes('not responding')")
    browser.page.goto("about:blank")


def test_an_episode_is_watched(browser):
    """Covers stepping, play and pause, the rendered image, and the layout on a phone."""
    episode = make_episode("PlayCorridor-v0", Corridor)
    browser.errors.clear()
    browser.page.set_viewport_size({"width": 390, "height": 844})
    with serving(episode) as server:
        browser.page.goto(server.url + "#analysis")
        browser.wait("episode && !isBusy")
        assert browser.text("#headline") == "Ready"
        assert browser.value("document.getElementById('picture').naturalWidth") == 4
        browser.page.click("#agent")
        browser.wait("episode.episode.num_steps === 1 && !isBusy")
        assert browser.text("#last") == ("left", "right")[episode.actions[0]]
        assert browser.too_wide() == []
        browser.page.select_option("#speed", "1000")
        browser.press("p")
        browser.wait("episode.episode.is_over && !isBusy")
        assert browser.text("#headline") == f"Episode over: {episode.scores[0]:g} points"
        browser.page.click("#new")
        browser.wait("episode.episode.seed === 1 && !isBusy")
        assert browser.errors == []
        browser.page.goto("about:blank")
    episode.close()
    browser.page.set_viewport_size({"width": 1280, "height": 800})


def test_small_episode_scores_are_not_shown_as_zero(browser):
    episode = make_episode("PlayCorridor-v0", Corridor)
    episode.advance(episode.version)
    episode.scores, episode.values = [0.0008], [0.0004]
    episode.analysis = replace(episode.analysis, value=-0.0004)
    with serving(episode) as server:
        browser.page.goto(server.url + "#analysis")
        browser.wait("episode && !isBusy")
        assert browser.text("#score") == "0.0008"
        assert browser.text("#search-text").startswith("Value −0.0004,")
        assert browser.texts("#values text") == ["0", "0.0002", "0.0004"]
        browser.page.goto("about:blank")
    episode.close()
