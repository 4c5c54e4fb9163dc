"""The suite normalizes saved results, and never mixes runs with different settings."""

import importlib
import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

SCRIPT = Path(__file__).parents[2] / "scripts" / "bench_suite.py"


def save(directory, task, agent, seed, score):
    point = {"env_steps": 6_000, "seconds": 10.0, "score": score}
    path = directory / "steps" / task / f"{agent}_{seed}.json"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(
        json.dumps(point | {"curve": [point], "overrides": [], "score_without_search": score - 1})
    )


def suite(directory, *arguments):
    command = [sys.executable, SCRIPT, "Acrobot", "--agents", "muzero", "--to", directory]
    return subprocess.run([*command, *arguments], capture_output=True, text=True, check=False)


@pytest.mark.medium
def test_saved_results_are_reported_without_running_again(tmp_path):
    save(tmp_path, "Acrobot", "random", 0, -500.0)
    for seed, score in {1: -400.0, 2: -200.0, 3: -180.0}.items():
        save(tmp_path, "Acrobot", "muzero", seed, score)
    done = suite(tmp_path)
    assert done.returncode == 0 and "running" not in done.stdout
    assert "normalized  0.75" in done.stdout and "over 1 tasks: 0.60" in done.stdout
    assert "<svg" in (tmp_path / "steps.html").read_text()
    assert "other overrides" in suite(tmp_path, "--set", "seed=0").stderr


def make_results(*arguments):
    """Returns the script's error message. It runs in this process, to save the imports."""
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(SCRIPT.parent)
        patch.setattr(sys, "argv", ["make_results.py", *map(str, arguments)])
        try:
            importlib.import_module("make_results").main()
        except SystemExit as error:
            return str(error)
    return ""


def test_results_page_matches_the_recorded_runs():
    assert make_results("--check") == ""


def test_every_recorded_run_has_an_exact_commit():
    records = (SCRIPT.parents[1] / "docs" / "results.jsonl").read_text().splitlines()
    commits = {json.loads(line).get("commit") for line in records}
    assert commits and all(re.fullmatch("[0-9a-f]{8,}", str(commit)) for commit in commits)


def test_generated_table_shows_every_seed(tmp_path):
    page = tmp_path / "page.md"
    page.write_text("<!-- generated: steps standard -->\n\n| stale |\n\nText.\n")
    page.with_suffix(".jsonl").touch()
    for agent, seed, score in [("random", 0, -500), ("muzero", 1, -400), ("muzero", 2, -90)]:
        save(tmp_path, "Acrobot", agent, seed, score)
    assert "out of date" in make_results("--page", page, "--check")
    make_results("--page", page, "--add", tmp_path)
    row = "| Acrobot | -500 | -100 | -400; -90 | -401; -91 | 6,000 | 10 |"
    assert page.read_text().endswith(f"{row}\n\nText.\n")
    appendix = tmp_path / "runs.md"
    assert "| Acrobot | steps | muzero | 1 | -400 | -401 | 6,000 | 10 |" in appendix.read_text()
    appendix.write_text("edited")
    assert "runs.md is out of date" in make_results("--page", page, "--check")


def test_atari_tables_compare_with_published_agents_on_the_same_games(tmp_path):
    page = tmp_path / "page.md"
    kinds = ("games", "aggregates", "ablation")
    page.write_text("".join(f"<!-- generated: atari_100k {kind} -->\n\n\n" for kind in kinds))
    page.with_suffix(".jsonl").touch()
    save(tmp_path, "Pong100k", "muzero", 1, 14.6)  # a human's score
    save(tmp_path, "Pong100k", "no_model", 1, -3.0)
    save(tmp_path, "Freeway100k", "muzero", 1, 14.8)  # half of it
    assert make_results("--page", page, "--add", tmp_path) == ""
    text = page.read_text()
    assert "| `pong` (tuning) | 14.6 | -5.4 | 14.6 | 0.2 |" in text
    assert "| 2 of 26 | Trainer | 0.75 (0.50 to 1.00) |" in text
    only_freeway = text.partition("| 1 without tuning | Trainer | 0.50 (0.50 to 0.50) |")[2]
    assert "| SPR | 0.65 | 0.65 | 0.65 |" in only_freeway  # 19.3 of 29.6
    assert text.endswith("| --- |\n| `pong` | 14.6 | 13.6 | -3.0 |\n\n")


def test_search_in_training_is_compared_on_the_games_that_have_both(tmp_path):
    page = tmp_path / "page.md"
    page.write_text(
        "".join(f"<!-- generated: atari_100k {x} -->\n\n\n" for x in ("search", "aggregates"))
    )
    page.with_suffix(".jsonl").touch()
    save(tmp_path, "Pong100k", "motion", 1, 14.6)
    save(tmp_path, "Freeway100k", "muzero", 1, 14.8)
    save(tmp_path, "Freeway100k", "motion", 1, 29.6)  # a human's score
    assert make_results("--page", page, "--add", tmp_path) == ""
    rows = "| --- |\n| `freeway` | 14.8 | 29.6 |\n| Normalized mean | 0.50 | 1.00 |"
    assert rows in page.read_text()
    assert "| 2 of 26 | Model of motion | 1.00 " in page.read_text()
    untuned = page.read_text().partition("| 1 without tuning | Trainer | 0.50 ")[2]
    assert "|  | Model of motion | 1.00 | 1.00 | 1.00 |" in untuned


def test_games_of_different_lengths_get_their_own_rows(tmp_path):
    page = tmp_path / "page.md"
    page.write_text("<!-- generated: games -->\n\n\n<!-- generated: seats -->\n\n")
    page.with_suffix(".jsonl").touch()
    settings = "env=open_spiel env.game=pig runtime.minutes=2.0 search.dynamics=rules seed=1"
    pig = {"asked": {"settings": settings.split()}, "matches": {"rollout:100": {"points": 0.62}}}
    returns = {"random/mean_return": 21.0, "random/standard_error": 0.5}
    results = {
        "games/Pig/rules_1": pig,
        "seats/leduc/30_1": {"exploitability": 0.1, "nash_conv": 0.2, "overrides": []},
        "seats/leduc/8_1": {"exploitability": 0.3, "nash_conv": 0.6, "overrides": []},
        "seats/hearts/3_1": returns | {"overrides": ["evaluation.games=9"]},
    }
    for name, result in results.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / f"{name}.json").write_text(json.dumps(result))
    assert make_results("--page", page, "--add", tmp_path) == ""
    text = page.read_text()
    assert "| Pig | rules | 2 | 1 | 62 % |" in text and "| 21.0 ± 1.0 |" in text
    assert "| 8 | 1 | 0.300 |\n| `leduc` | Exploitability | 30 | 1 | 0.100 |" in text
    pig["asked"]["settings"].append("network=mlp")
    (tmp_path / "games/Pig/rules_1.json").write_text(json.dumps(pig))
    assert "sets network=mlp" in make_results("--page", page, "--add", tmp_path)


def controlled_table(directory, results):
    page = directory / "page.md"
    page.write_text("<!-- generated: controlled open_spiel -->\n\n")
    page.with_suffix(".jsonl").touch()
    for name, result in results.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / f"{name}.json").write_text(json.dumps(result | {"overrides": []}))
    assert make_results("--page", page, "--add", directory) == ""
    return page.read_text()


WEAK = {"first_move": 0.1, "untrained": 0.25}
STRONG = {"first_move": 0.2, "untrained": 0.0}


def test_open_spiel_table_has_the_longest_run_of_every_game(tmp_path):
    text = controlled_table(
        tmp_path,
        {
            "2min/hex/learned_3": {"points": {"rollout:100": 0.6}},
            "5min/hex/learned_3": {"points": {"rollout:100": 0.9}, "command": "--episodes 10"},
        },
    )
    row = "| `hex` | 5 | 3 | learned | `rollout:100` | 90 % (10 games) |" + " not measured |" * 2
    assert f"--- |\n{row}\n| `amazons`, " in text
    assert "| not run |" in text and "| 0 of 1 games |" in text


def test_only_points_against_an_opponent_that_beats_the_controls_count(tmp_path):
    ladder = {"rollout:100": WEAK, "rollout:1000": STRONG}
    own = {"points": {"rollout:100": 1.0, "rollout:1000": 0.75}, "controls": ladder}
    good = {"points": {"rollout:100": 0.9}}
    text = controlled_table(
        tmp_path,
        {
            "9min/go/learned_3": good,
            "5min/go/muzero_3": own | {"dynamics": "rules"},
            "5min/hex/learned_3": good,
            "5min/hex/controls_3": {"controls": ladder},
            "5min/nim/learned_3": good,
            "5min/nim/controls_3": {"controls": {"rollout:100": STRONG}},
            "5min/pig/muzero_3": good | {"dynamics": "learned", "controls": {"rollout:100": WEAK}},
            "5min/y/muzero_3": good | {"dynamics": "rules"},
            "5min/y/controls_3": {"controls": {"rollout:100": STRONG}},
        },
    )
    assert text.splitlines()[4:9] == [
        "| `go` | 5 | 3 | rules | `rollout:1000` | 75 % | 20 % | 0 % |",
        "| `hex` | 5 | 3 | learned | `rollout:100` is too weak; needs `rollout:1000` | 90 % | 10 % "
        "| 25 % |",
        "| `nim` | 5 | 3 | learned | `rollout:100` | 90 % | 20 % | 0 % |",
        "| `pig` | 5 | 3 | learned | `rollout:100` is too weak | 90 % | 10 % | 25 % |",
        "| `y` | 5 | 3 | rules | `rollout:100` | 90 % | not measured | not measured |",
    ]
    assert "| 2 of 5 games |" in text
    assert "20 % and 0 % against rollout:1000" in (tmp_path / "runs.md").read_text()


def test_runner_results_of_games_and_seats_are_recorded(tmp_path):
    page = tmp_path / "page.md"
    page.write_text("<!-- generated: games -->\n\n\n<!-- generated: seats -->\n\n")
    page.with_suffix(".jsonl").touch()
    results = {
        "2min/Pig/rules_1": {"points": {"rollout:100": 0.62}},
        "3min/hearts/seats_4": {"random/mean_return": 21.0, "random/standard_error": 0.5},
    }
    for name, result in results.items():
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / f"{name}.json").write_text(json.dumps(result | {"overrides": []}))
    assert make_results("--page", page, "--add", tmp_path) == ""
    text = page.read_text()
    assert "| Pig | rules | 2 | 1 | 62 % |" in text and "| 3 | 4 | 21.0 ± 1.0 |" in text


def test_new_records_can_be_traced():
    lines = (SCRIPT.parents[1] / "docs/results.jsonl").read_text().splitlines()
    traced = [run for run in map(json.loads, lines) if "commit" in run]
    assert len(lines) - len(traced) <= 450  # these predate the fields
    for run in traced:
        assert re.fullmatch("[0-9a-f]{8,}", run["commit"])
        assert run["cpu"] and run["algorithm"] and run["task"] in run["command"]


def test_compute_table_and_figure_order_the_budgets(tmp_path):
    pytest.importorskip("matplotlib")
    results = {
        "16min/OthelloCompute/muzero_5": {"points": {"GRhino 1": 0.9, "GRhino 3": 0.4}},
        "4min/OthelloCompute/muzero_5": {"points": {"GRhino 1": 0.5}},
        "4min/OthelloCompute/muzero_6": {"points": {"GRhino 1": 0.6}},
        "4min/ConnectFourCompute/muzero_5": {"points": {"alphabeta:4": 1.0}, "mistakes": 0.051},
        "1to4min/ConnectFourCompute/muzero_5": {"points": {}, "mistakes": 0.07},
        "16min/ConnectFourCompute/pgx_5": {"mistakes": 0.062},
        "4min/HexCompute/muzero_5": {"points": {"rollout:10000": 0.7}},
        "30min/ConnectFourPapers/gumbel_muzero_5": {"points": {}, "mistakes": 0.13},
    }
    controlled_table(tmp_path, results)
    page, figure = tmp_path / "page.md", tmp_path / "figure.svg"
    page.write_text("<!-- generated: compute -->\n\n")
    assert make_results("--page", page, "--figure", figure) == ""

    assert page.read_text().splitlines()[2:] == [
        "| Game | Measure | Trainer | 4 min | 16 min |",
        "| --- | --- | --- | --- | --- |",
        "| Connect Four | Mistakes | Default | 5.1 % |  |",
        "| Connect Four | Mistakes | Pgx, tuned |  | 6.2 % |",
        "| Othello | Points against GRhino 1 | Default | 50 %; 60 % | 90 % |",
        "| Othello | Points against GRhino 3 | Default |  | 40 % |",
        "| Hex 7x7 | Points against rollout:10000 | Default | 70 % |  |",
    ]
    assert all(label in figure.read_text() for label in ("Gumbel MuZero", "Pgx", "GRhino 3"))
