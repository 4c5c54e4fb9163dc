"""The README's results agree with the generated tables, which a test compares with the records."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
README, RESULTS = ((ROOT / x).read_text(encoding="utf-8") for x in ("README.md", "docs/results.md"))


def row(text: str, title: str) -> list[str]:
    line = next(line for line in text.splitlines() if line.startswith("|") and title in line)
    return [cell.strip() for cell in line.strip("|").split("|")]


def test_atari_row_shows_the_interquartile_means_of_the_untuned_games() -> None:
    untuned = RESULTS[RESULTS.index("| 18 without tuning") :]
    means = [row(untuned, agent)[-1].split()[0] for agent in ("Trainer", "SPR", "EfficientZero")]

    title, *cells = row(README, "Atari 100k")
    assert "interquartile mean" in title
    assert re.findall(r"\d\.\d\d", " ".join(cells)) == means


def test_open_spiel_row_counts_the_good_the_bad_and_the_uninformative_games() -> None:
    table = RESULTS[RESULTS.index("| `amazons`") : RESULTS.index("| At least 75 %")]
    seeds: dict[str, list[int]] = {}
    for line in table.splitlines():
        _, game, *others = line.split("|")
        seeds.setdefault(game, []).append(int(others[4].split()[0]))
    points = [min(each) for each in seeds.values()]
    good = int(row(RESULTS, "At least 75 %")[5].split()[0])

    counts = [good, sum(x < 50 for x in points), sum(x >= 75 for x in points) - good]
    cells = " ".join(row(README, "OpenSpiel games")[1:])
    assert len(points) == 37
    assert [int(x) for x in re.findall(r" in (\d+)", cells)] == counts
