"""The report as a self-contained HTML file that can be archived, shared and opened offline."""

import json
from html import escape
from importlib.resources import files
from typing import Any

from muzero.report.curves import LEARNER_STEP, SECONDS
from muzero.report.sections import section

_NAMES = {LEARNER_STEP: "learner steps", SECONDS: "time"}


def document(title: str, body: str, data: Any = None) -> str:
    """Returns a complete page. `data` is embedded as JSON for its script."""
    own = files("muzero.report") / "page"
    style, script = (
        (own / name).read_text(encoding="utf-8") for name in ("report.css", "report.js")
    )
    # The text of a game may contain "</script>".
    held = json.dumps(data, separators=(",", ":")).replace("</", "<\\/")
    return (
        '<!doctype html><html lang="en"><head><meta charset="utf-8">'
        '<meta name="viewport" content="width=device-width, initial-scale=1">'
        f"<title>{escape(title)}</title><style>{style}</style></head><body><main><h1>{escape(title)}</h1>{body}</main>"
        f'<script type="application/json" id="data">{held}</script>'
        f"<script>{script}</script></body></html>\n"
    )


def learning_curves(drawn: dict[str, list[str]]) -> str:
    """Returns the charts over learner steps and over time, with buttons to switch between them."""
    if not any(drawn.values()):
        return ""
    buttons = "".join(
        f'<button data-axis="{x}" '
        f'aria-pressed="{str(x == LEARNER_STEP).lower()}">{_NAMES[x]}</button>'
        for x in drawn
    )
    sets = "".join(
        f'<div class=charts data-over="{x}"{"" if x == LEARNER_STEP else " hidden"}>'
        f"{''.join(charts)}</div>"
        for x, charts in drawn.items()
    )
    return section("Learning curves", f"<p class=choice>over {buttons}</p>{sets}")
