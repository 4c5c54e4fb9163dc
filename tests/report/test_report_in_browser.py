"""The report in a real browser at phone size: axis switching and the game viewer's controls."""

from pathlib import Path

import pytest

from tests.play.browser import Browser, missing
from tests.report.test_report import train

pytestmark = [
    pytest.mark.slow,
    pytest.mark.browser,
    pytest.mark.skipif(bool(missing()), reason=missing() or "nothing is missing"),
]


def test_report_controls_work_on_a_phone_screen(tmp_path: Path) -> None:
    run = train(tmp_path / "run", "experiment=tictactoe")
    browser = Browser(width=390, height=844)
    try:
        browser.page.goto((run / "report.html").as_uri())
        assert browser.value("document.documentElement.scrollWidth") == 390
        browser.page.click("[data-axis='time/elapsed_seconds']")
        assert browser.texts(".charts:not([hidden]) text")[-1]
        assert "minutes" in browser.texts(".charts:not([hidden]) text")
        assert browser.text("#status").startswith("after 0 moves")
        browser.page.click("#on")
        browser.press("ArrowRight", "ArrowRight", "ArrowLeft")
        assert browser.text("#status").startswith("after 2 moves")
        assert len(browser.texts("#shown .token")) == 2
        assert browser.errors == [] and len(browser.requests) == 1  # only the page itself
    finally:
        browser.close()
