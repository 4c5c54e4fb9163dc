"""The report of a short run of a board game, on a phone, in a real browser."""

import pytest

from tests.play.browser import Browser, missing
from tests.report.test_report import train

pytestmark = [pytest.mark.medium, pytest.mark.skipif(bool(missing()), reason=missing())]
LONG_NAME = "a_project_with_a_long_name_" * 3


@pytest.fixture(scope="module")
def browser(tmp_path_factory):
    settings = "evaluation.elo=true", "evaluation.interval=0", "evaluation.opponents=[random]"
    folder = tmp_path_factory.mktemp("page") / "run"
    train(folder, "experiment=tictactoe", *settings, f"logger.wandb_project={LONG_NAME}")
    browser = Browser(390, 800)
    browser.page.goto((folder / "report.html").as_uri())
    yield browser
    errors = browser.errors
    browser.close()
    assert not errors


def test_settings_are_in_view_and_chart_labels_are_legible(browser):
    assert LONG_NAME in browser.texts(".settings td")
    assert browser.too_wide() == []
    cells = "[...document.querySelectorAll('.settings :is(th, td)')]"
    assert not browser.value(f"{cells}.some((e) => e.scrollWidth > e.clientWidth + 1)")
    sizes = browser.value(
        "[...document.querySelectorAll('.charts:not([hidden]) text')]"
        ".map((e) => parseFloat(getComputedStyle(e).fontSize) * e.getScreenCTM().a)"
    )
    assert min(sizes) >= 11


def test_one_evaluation_gives_a_curve_from_zero_elo_with_its_interval(browser):
    chart = browser.page.locator("[data-over=learner_step] [aria-label^=Elo]")
    start, _ = chart.locator("polyline").get_attribute("points").split()
    first, high, low, last = chart.locator("polygon").get_attribute("points").split()
    zero = chart.locator("text[text-anchor=end]").get_by_text("0", exact=True)
    assert float(start.split(",")[1]) + 4 == pytest.approx(float(zero.get_attribute("y")))
    assert first == last == start and high != low
    assert "against random" in browser.texts("[data-over=learner_step] text")


def test_game_has_coordinates_and_the_side_of_the_agent(browser):
    assert sorted(browser.texts("#shown .label")) == [*"123abc"]
    sides = "The agent moves first, and plays x", "The agent moves second, and plays o"
    assert browser.text("#side").lower() == sides[browser.value("data.games[0].seat")].lower()
    browser.page.click("#on")
    assert browser.text("#status").startswith("after 1 move:")
