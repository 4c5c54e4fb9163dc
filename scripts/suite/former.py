"""Translates the arguments of released scripts into those of `bench_suite.py`, which replaced them.

Each function is named after its script. New benchmarks need nothing here.
"""

import argparse
import sys
import tempfile
from collections.abc import Callable

import bench_suite

from suite.tasks import GROUPS

Words = list[str]


def run(translate: Callable[[Words], Words]) -> None:
    """Runs the command line. Scripts that kept no results still use a temporary directory."""
    arguments = translate(sys.argv[1:])
    print("python scripts/bench_suite.py", *arguments, flush=True)
    with tempfile.TemporaryDirectory() as folder:
        is_temporary = translate.__name__.startswith(("try_", "bench_score"))
        bench_suite.main([*arguments, *(["--to", folder] if is_temporary else [])])


def suite_games(words: Words) -> Words:
    return words


def bench_seats(words: Words) -> Words:
    settings = [word for word in words if "=" in word and not word.startswith("-")]
    return [word for word in words if word not in settings] + _option("--set", settings)


def bench_sample_efficiency(words: Words) -> Words:
    suites = ("lunarlander", "dm_control", "minatar")
    parser = argparse.ArgumentParser(epilog="Other options are those of bench_suite.py.")
    parser.add_argument("--tasks", nargs="+", default=[])
    parser.add_argument("--variants", nargs="+", default=["reanalyze"])
    known, others = parser.parse_known_args([word for word in words if word not in suites])
    groups = [f"{name}_recipe" for name in [word for word in words if word in suites] or suites]
    tasks = [f"{name}Recipe" for name in known.tasks] or groups
    return [*tasks, "--agents", *known.variants, "--to", "runs/sample_efficiency", *others]


def bench_score(words: Words) -> Words:
    tasks = {"CartPole-v1": "CartPoleRace", "LunarLander-v3": "LunarLanderRace"}
    parser = argparse.ArgumentParser(epilog="Other options are those of bench_suite.py.")
    parser.add_argument("--seconds", type=float, default=300.0)
    parser.add_argument("--settings", nargs="*", default=[])
    known, others = parser.parse_known_args([word for word in words if word not in tasks])
    named = [tasks[word] for word in words if word in tasks] or ["CartPoleRace"]
    minutes = f"{known.seconds / 60:g}"
    others = ["--agents", "muzero", "ppo", *others]
    return [*named, "--minutes", minutes, *others, *_option("--set", known.settings)]


def bench_offline(words: Words) -> Words:
    parser = argparse.ArgumentParser(epilog="Other options are those of bench_suite.py.")
    parser.add_argument("--noise", choices=("sensors", "actions"), default="sensors")
    parser.add_argument("--baselines-only", action="store_true")
    known, others = parser.parse_known_args(words)
    agents = _option("--agents", ["data", "cloning"] if known.baselines_only else [])
    return [f"Offline{known.noise.title()}", *agents, "--to", "runs/bench_offline", *others]


def try_small_games(words: Words) -> Words:
    given = _given([word for word in words if "=" in word], minutes="5")
    names = [word for word in words if "=" not in word] or ["small_games"]
    return [*names, "--minutes", given["minutes"]]


def try_parts(words: Words) -> Words:
    return ["efficientzero", *_length(_given(words, steps="950", seeds="1,2,3"))]


def try_reuse(words: Words) -> Words:
    return ["reuse", *_length(_given(words, steps="1000", seeds="0,1"))]


def try_exploration(words: Words) -> Words:
    given = _given(words, games="Key-v0,Corridor-v0", steps="1000", seeds="0,1,2")
    games = [game.removeprefix("small_games:") for game in given["games"].split(",")]
    return [*(game.replace("-v0", "Exploration") for game in games), *_length(given)]


def try_league(words: Words) -> Words:
    given = _given(words, steps="3000", seeds="0,1", games="100")
    interval = f"runtime.checkpoint_interval={int(given['steps']) // 5}"
    return ["league", "--games", given["games"], *_length(given), interval]


def try_board_methods(words: Words) -> Words:
    variants = ",".join(GROUPS["board_options"]["OthelloRules"].agents)
    given = _given(
        words,
        game="othello",
        dynamics="rules",
        variants=variants,
        seconds="40",
        games="200",
        seed="0",
    )
    return [
        given["game"].title() + given["dynamics"].title(),
        *("--agents", *dict.fromkeys(["reference", *given["variants"].split(",")])),
        *("--minutes", f"{float(given['seconds']) / 60:.2g}", "--games", given["games"]),
        *("--seeds", given["seed"]),
    ]


def _given(words: Words, **defaults: str) -> dict[str, str]:
    """Parses `name=value` arguments over their defaults. Exits on unknown ones."""
    given = dict(word.partition("=")[::2] for word in words)
    if unknown := given.keys() - defaults.keys():
        usage = " ".join(f"{name}={value}" for name, value in defaults.items())
        raise SystemExit(f"unknown options: {', '.join(unknown)}; the defaults are {usage}")
    return defaults | given


def _length(given: dict[str, str]) -> Words:
    return ["--seeds", *given["seeds"].split(","), "--set", f"learner.num_steps={given['steps']}"]


def _option(name: str, values: Words) -> Words:
    return [name, *values] if values else []
