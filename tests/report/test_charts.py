"""Geometry and content of the SVG charts."""

import re
import xml.etree.ElementTree as ET

import numpy as np
import pytest

from muzero.report.charts import HEIGHT, MOST_POINTS, WIDTH, Line, Picture, chart

SVG = "{http://www.w3.org/2000/svg}"


def line(x: list, y: list, **rest: object) -> Line:
    return Line(name="a<b", x=np.array(x, float), y=np.array(y, float), **rest)


def drawn(*lines: Line, **options: object) -> ET.Element:
    picture = chart("Title & more", lines, "steps", **options)
    assert picture is not None
    return ET.fromstring(picture)  # must be well-formed for any names


def points(element: ET.Element) -> list[tuple[float, ...]]:
    return [tuple(map(float, point.split(","))) for point in element.get("points", "").split()]


def test_line_spans_the_axes_and_skips_nan() -> None:
    picture = drawn(line([0, 1, 2, 4], [0, np.nan, 5, 10]), y_range=(0, 10))
    (curve,) = picture.findall(f"{SVG}polyline")
    first, middle, last = points(curve)
    assert first[0] < middle[0] < last[0] and first[1] > middle[1] > last[1]
    assert middle == pytest.approx([(first[0] + last[0]) / 2, (first[1] + last[1]) / 2], abs=0.1)
    assert first[0] >= 0 and last[0] <= WIDTH and last[1] >= 0 and first[1] <= HEIGHT
    texts = [text.text for text in picture.findall(f"{SVG}text")]
    assert {"Title & more", "a<b", "steps", "0", "2", "4", "10"} <= set(texts)


def test_band_surrounds_its_line() -> None:
    low, high = np.array([1.0, 2.0]), np.array([3.0, 4.0])
    picture = drawn(line([0, 1], [2, 3], low=low, high=high))
    (band,) = picture.findall(f"{SVG}polygon")
    (curve,) = picture.findall(f"{SVG}polyline")
    rows = [row for _, row in points(band)]
    assert min(rows) < min(row for _, row in points(curve)) < max(rows)


def test_long_lines_are_downsampled_to_means() -> None:
    count = 50 * MOST_POINTS
    picture = drawn(line(list(range(count)), [0, 1] * (count // 2)))
    (curve,) = picture.findall(f"{SVG}polyline")
    rows = {row for _, row in points(curve)}
    assert len(points(curve)) == MOST_POINTS and len(rows) == 1  # all means are 0.5


@pytest.mark.parametrize("y", [[3, 3], [0, 0], [1e-9, 2e-9], [-5e9, 7e9], [0.1, 0.10001]])
def test_axis_has_ticks_for_any_range(y: list[float]) -> None:
    marks = [text.text for text in drawn(line([1, 2], y)).findall(f"{SVG}text[@text-anchor='end']")]
    assert 2 <= len(marks) <= 9


def test_chart_without_finite_points_is_none() -> None:
    assert chart("empty", [line([], []), line([1], [np.nan])], "steps") is None


def many_lines() -> list[Line]:
    x = np.array([0.0, 1.0])
    return [Line(name=f"loss number {number}", x=x, y=x + number) for number in range(16)]


def test_legend_names_every_line_and_no_two_lines_look_alike() -> None:
    picture = drawn(*many_lines())

    def strokes(path: str) -> list[tuple[str, str]]:
        found = picture.findall(f"{SVG}{path}[@stroke-dasharray]")
        return [(each.get("stroke"), each.get("stroke-dasharray")) for each in found]

    assert len(set(strokes("polyline"))) == 16 and strokes("path") == strokes("polyline")
    names = [text for text in picture.findall(f"{SVG}text") if text.text.startswith("loss")]
    assert [text.text for text in names] == [line.name for line in many_lines()]
    places = {(float(text.get("x")), float(text.get("y"))) for text in names}
    height = float(picture.get("viewBox").split()[-1])
    assert len(places) == 16 and all(x < WIDTH and y < height for x, y in places)


def test_picture_leaves_room_for_a_long_legend() -> None:
    tall, short = chart("tall", many_lines(), "steps"), chart("short", many_lines()[:1], "steps")
    height = ET.fromstring(tall).get("viewBox").split()[-1]
    placed = ET.fromstring(Picture([tall, short], columns=1).svg()).findall(f"{SVG}svg")
    assert int(height) > HEIGHT
    assert [(each.get("y"), each.get("height")) for each in placed] == [
        ("0", height),
        (height, str(HEIGHT)),
    ]


def test_picture_arranges_charts_in_a_grid() -> None:
    one = chart("one", [line([0, 1], [0, 1])], "steps")
    assert one is not None
    picture = Picture([one, one, one]).svg()
    assert re.findall(r'<svg x="(\d+)" y="(\d+)"', picture) == [
        ("0", "0"),
        (str(WIDTH), "0"),
        ("0", str(HEIGHT)),
    ]
    ET.fromstring(picture)
