"""Headless Chromium page driven by Playwright, with helpers for the tests."""

import importlib.util
import os
import shutil
import time

NAMES = ("chromium", "chromium-browser", "google-chrome", "google-chrome-stable", "chrome")


def missing() -> str:
    """Return the reason to skip the browser tests, or an empty string if they can run."""
    if importlib.util.find_spec("playwright") is None:
        return "needs the package playwright"
    return "" if find_browser() else "needs a Chromium on the PATH, such as Debian's chromium"


def find_browser() -> str | None:
    """Return the path of a Chromium executable on the PATH, if any."""
    return next((path for name in NAMES if (path := shutil.which(name))), None)


class Browser:
    """One browser page. Console errors and page errors are collected in `errors`."""

    def __init__(self, width: int = 1280, height: int = 800) -> None:
        from playwright.sync_api import sync_playwright

        self._playwright = sync_playwright().start()
        # Chromium's sandbox does not work as root, which is the usual user in containers.
        arguments = ["--no-sandbox"] if os.geteuid() == 0 else []
        self._browser = self._playwright.chromium.launch(
            executable_path=find_browser(), args=arguments
        )
        self.page = self._browser.new_page(viewport={"width": width, "height": height})
        self.errors: list[str] = []
        self.requests: list[str] = []
        self.page.on("pageerror", lambda error: self.errors.append(str(error)))
        self.page.on("request", lambda request: self.requests.append(request.url))
        self.page.on(
            "console",
            lambda message: message.type == "error" and self.errors.append(message.text),
        )

    def close(self) -> None:
        """Close the browser."""
        self._browser.close()
        self._playwright.stop()

    def value(self, expression: str):
        """Evaluate a JavaScript expression, awaiting promises."""
        return self.page.evaluate(expression)

    def wait(self, expression: str, seconds: float = 60.0) -> None:
        """Poll until `expression` is true. Playwright's wait needs `eval`, which is blocked."""
        end = time.monotonic() + seconds
        while not self.value(f"Boolean({expression})"):
            assert time.monotonic() < end, f"{expression} timed out; {self.errors}"
            self.page.wait_for_timeout(30)

    def press(self, *keys: str) -> None:
        """Press keys, given by name or letter."""
        for key in keys:
            self.page.keyboard.press(key)

    def texts(self, selector: str) -> list[str]:
        """Return the text of all elements that match a selector."""
        return self.page.locator(selector).all_text_contents()

    def text(self, selector: str) -> str:
        """Return the text of the one element that matches a selector."""
        return self.page.locator(selector).text_content() or ""

    def too_wide(self) -> list[str]:
        """Return the visible elements that overflow the viewport or their own container."""
        return self.value(
            "[...document.querySelectorAll('body *')].filter((e) => e.checkVisibility()"
            " && (e.getBoundingClientRect().right > innerWidth + 0.5"
            " || (e.matches('.scroll, section') && e.scrollWidth > e.clientWidth + 1)))"
            ".map((e) => e.tagName + '#' + e.id + '.' + e.getAttribute('class'))"
        )
