"""Dependency-free SVG line charts for reports, notebooks and files.

Shapes: `n` points.
"""

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass
from html import escape
from pathlib import Path

import numpy as np
import numpy.typing as npt

Numbers = npt.NDArray[np.float64]

COLOURS = ("#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#7f7f7f")
"""The colour-blind-safe palette of Okabe and Ito."""
DASHES = ("none", "6 3", "2 2")
"""Dash patterns, which tell lines apart once the colours repeat."""
WIDTH, HEIGHT = 380, 240
"""Size of a chart whose legend has one row. Each further row makes it taller. It is about as wide
as a phone, so that its labels keep their size there."""
MOST_POINTS = 300
"""Lines with more points are downsampled by averaging neighbours."""
_LEFT, _RIGHT, _TOP, _BOTTOM = 54, 18, 28, 54
_MARGIN = 4  # left of the title and the legend
_GLYPH = 7.0  # approximate width of a character
_LEGEND_ROW = 16
_VIEW_HEIGHT = re.compile(r'viewBox="0 0 \d+ (\d+)"')


@dataclass(frozen=True, slots=True, kw_only=True)
class Line:
    """One curve in a chart."""

    name: str
    x: Numbers
    """`[n]` x values, ascending."""
    y: Numbers
    """`[n]` y values; NaN where nothing was measured."""
    low: Numbers | None = None
    """`[n]` lower edge of a band around the curve."""
    high: Numbers | None = None
    """`[n]` upper edge of the band."""
    colour: str | None = None
    """One of `COLOURS`. None picks one by the line's index."""


def chart(
    title: str,
    lines: Sequence[Line],
    x_label: str,
    y_range: tuple[float, float] | None = None,
) -> str | None:
    """Render the lines as an SVG chart, or return None if they have no finite points.

    Labels inherit the colour of the surrounding text. The y axis covers the data and, if given, at
    least `y_range`.
    """
    drawn = [
        (number, thinned)
        for number, line in enumerate(lines)
        if len((thinned := _downsample(line)).x)
    ]
    if not drawn:
        return None
    ends = [edge for _, line in drawn for edge in (line.y, line.low, line.high) if edge is not None]
    x_axis = _Axis.of(
        min(0.0, *(line.x.min() for _, line in drawn)), max(line.x.max() for _, line in drawn)
    )
    low = float(min(end.min() for end in ends))
    high = float(max(end.max() for end in ends))
    if y_range is not None:
        low, high = min(low, y_range[0]), max(high, y_range[1])
    y_axis = _Axis.of(low, high, margin=0.0 if y_range else 0.05)

    def place(x: Numbers, y: Numbers) -> str:
        columns = _LEFT + x_axis.fraction(x) * (WIDTH - _LEFT - _RIGHT)
        rows = HEIGHT - _BOTTOM - y_axis.fraction(y) * (HEIGHT - _TOP - _BOTTOM)
        return " ".join(
            f"{column:.1f},{row:.1f}" for column, row in zip(columns, rows, strict=True)
        )

    legend, height = _legend([(line.name, _stroke(line, number)) for number, line in drawn])
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" role="img" '
        f'aria-label="{escape(title)}" font-family="system-ui, sans-serif" '
        'font-size="12" fill="currentColor">',
        f'<text x="{_MARGIN}" y="15" font-size="13" font-weight="600">{escape(title)}</text>',
        *_grid(x_axis, y_axis, x_label),
    ]
    for number, line in drawn:
        colour = _colour(line, number)
        if line.low is not None and line.high is not None:
            edge = place(
                np.concatenate([line.x, line.x[::-1]]), np.concatenate([line.high, line.low[::-1]])
            )
            parts.append(f'<polygon points="{edge}" fill="{colour}" fill-opacity="0.18"/>')
        parts.append(
            f'<polyline points="{place(line.x, line.y)}" fill="none" {_stroke(line, number)} '
            'stroke-width="1.6" stroke-linejoin="round"/>'
        )
        if len(line.x) <= 30:
            dots = (point.split(",") for point in place(line.x, line.y).split())
            parts += [f'<circle cx="{x}" cy="{y}" r="2.2" fill="{colour}"/>' for x, y in dots]
    return "".join([*parts, *legend, "</svg>"])


def _colour(line: Line, number: int) -> str:
    return line.colour or COLOURS[number % len(COLOURS)]


def _stroke(line: Line, number: int) -> str:
    """Return the SVG attributes of a chart's line with the index `number`."""
    dashes = DASHES[0 if line.colour else number // len(COLOURS) % len(DASHES)]
    return f'stroke="{_colour(line, number)}" stroke-dasharray="{dashes}"'


@dataclass(frozen=True, slots=True)
class _Axis:
    """Range and tick positions of an axis."""

    low: float
    high: float
    ticks: list[float]

    @classmethod
    def of(cls, low: float, high: float, margin: float = 0.0) -> "_Axis":
        low, high = float(low), float(high)
        if high - low <= 1e-9 * max(abs(low), abs(high), 1e-9):
            low, high = low - (abs(low) * 0.1 or 0.5), high + (abs(high) * 0.1 or 0.5)
        low, high = low - margin * (high - low), high + margin * (high - low)
        rough = (high - low) / 5
        size = 10.0 ** math.floor(math.log10(rough))
        step = next(size * factor for factor in (1, 2, 5, 10) if size * factor >= rough)
        first, last = math.ceil(low / step), math.floor(high / step)
        return cls(low, high, [number * step for number in range(first, last + 1)])

    def fraction(self, values: Numbers) -> Numbers:
        return (values - self.low) / (self.high - self.low)


def _grid(x_axis: _Axis, y_axis: _Axis, x_label: str) -> list[str]:
    bottom, right = HEIGHT - _BOTTOM, WIDTH - _RIGHT
    parts = []
    for tick in y_axis.ticks:
        row = bottom - float(y_axis.fraction(np.array(tick))) * (bottom - _TOP)
        parts.append(
            f'<path d="M{_LEFT} {row:.1f}H{right}" stroke="currentColor" stroke-opacity="0.15"/>'
        )
        parts.append(
            f'<text x="{_LEFT - 6}" y="{row + 4:.1f}" text-anchor="end">{_number(tick)}</text>'
        )
    for tick in x_axis.ticks:
        column = _LEFT + float(x_axis.fraction(np.array(tick))) * (right - _LEFT)
        parts.append(
            f'<text x="{column:.1f}" y="{bottom + 15}" text-anchor="middle">{_number(tick)}</text>'
        )
    parts.append(
        f'<text x="{right}" y="{bottom + 30}" text-anchor="end" '
        f'fill-opacity="0.7">{escape(x_label)}</text>'
    )
    return parts


def _legend(entries: Sequence[tuple[str, str]]) -> tuple[list[str], int]:
    """Return a legend of names and strokes below the chart, and the chart's height with it."""
    parts, column, row = [], float(_MARGIN), HEIGHT - 8
    for name, stroke in entries:
        width = 20 + _GLYPH * len(name) + 12
        if column + width > WIDTH and column > _MARGIN:
            column, row = float(_MARGIN), row + _LEGEND_ROW
        parts.append(f'<path d="M{column:.0f} {row - 4}h15" {stroke} stroke-width="3"/>')
        parts.append(f'<text x="{column + 19:.0f}" y="{row}">{escape(name)}</text>')
        column += width
    return parts, row + 8


def _downsample(line: Line) -> Line:
    """Drop non-finite points and downsample to at most `MOST_POINTS`."""
    edges = [edge for edge in (line.low, line.high) if edge is not None]
    kept = np.isfinite(line.x) & np.all([np.isfinite(part) for part in (line.y, *edges)], axis=0)
    groups = np.array_split(np.flatnonzero(kept), min(MOST_POINTS, max(1, int(kept.sum()))))

    def means(values: Numbers | None) -> Numbers | None:
        if values is None:
            return None
        return np.array([values[group].mean() for group in groups if len(group)])

    x, y = means(line.x), means(line.y)
    assert x is not None and y is not None
    return Line(
        name=line.name, x=x, y=y, low=means(line.low), high=means(line.high), colour=line.colour
    )


def _number(value: float) -> str:
    """Format a tick label compactly."""
    size = abs(value)
    for unit, letter in ((1e9, "G"), (1e6, "M"), (1e4, "k")):
        if size >= unit:
            divisor = 1e3 if letter == "k" else unit
            return f"{value / divisor:.4g}{letter}"
    return f"{value:.4g}"


class Picture:
    """Grid of charts that displays in a notebook or can be saved to a file."""

    def __init__(self, charts: Sequence[str], columns: int = 2):
        self.charts = list(charts)
        self._columns = min(columns, max(1, len(self.charts)))

    def save(self, path: str | Path) -> Path:
        """Save the charts as an SVG file and return its path."""
        path = Path(path)
        if path.suffix != ".svg":
            raise ValueError(f"{path}: charts are saved as SVG; name a file that ends in .svg")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(self.svg(), encoding="utf-8")
        return path

    def svg(self) -> str:
        """Return all charts as one SVG image, black on white."""
        heights = [int(_VIEW_HEIGHT.findall(drawn)[0]) for drawn in self.charts]
        pitch = max(heights, default=HEIGHT)
        width, height = self._columns * WIDTH, -(-len(self.charts) // self._columns) * pitch
        parts = [
            f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" '
            f'width="{width}" height="{height}" color="#222">',
            '<rect width="100%" height="100%" fill="#fff"/>',
        ]
        for number, drawn in enumerate(self.charts):
            row, column = divmod(number, self._columns)
            size = f'width="{WIDTH}" height="{heights[number]}"'
            place = f'<svg x="{column * WIDTH}" y="{row * pitch}" {size} '
            parts.append(drawn.replace("<svg ", place, 1))
        return "".join([*parts, "</svg>"])

    def _repr_svg_(self) -> str:
        """Return the SVG for display in a notebook."""
        return self.svg()

    def __repr__(self) -> str:
        return f"<{len(self.charts)} charts; save('curves.svg') writes them>"
