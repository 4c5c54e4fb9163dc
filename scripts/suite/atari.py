"""The Atari games of the suite, and the report of the Atari 100k benchmark."""

import contextlib
import io
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path

import numpy as np

from muzero.config.environments import AtariConfig
from muzero.envs.registry import make_env
from muzero.evaluation.atari_scores import benchmark_games, reference_scores
from suite import scoring
from suite.task import Agent, Good, Job, Result, Task

TUNING_GAMES = (
    *("assault", "boxing", "breakout", "crazy_climber"),
    *("gopher", "ms_pacman", "pong", "qbert"),
)
"""The only games on which settings of the benchmark may be chosen."""
SEED = 4
"""The benchmark's seed. In the tuning games, it decided against the screen's patches."""
STEPS, EPISODES, RESAMPLES = 100_000, 20, 10_000
MOST_IDLE_STEPS = 1_000
"""A constant policy stops after this many steps without a reward, since many games wait forever."""
GAMES = {f"{game.title().replace('_', '')}100k": game for game in benchmark_games()}
"""The benchmark's games by the names of their tasks."""


def game_task(game: str, agents: Mapping[str, Agent], settings: str = "env.sprites=false") -> Task:
    """Returns a task that is scored on whole games after 500,000 steps, by default from pixels."""
    scores = reference_scores(game)
    return Task(
        f"env=atari env.game={game} evaluation.games=0 {settings}",  # whole games take minutes
        scoring.atari,
        agents,
        steps=500_000,
        minutes=40,
        episodes=10,
        good=Good(scores["human"], "The human score that the Atari evaluation normalizes by"),
        random=lambda _: {"score": scores["random"], "score_of_constant": constant_score(game)},
    )


def constant_score(game: str) -> float:
    """Returns the best score of holding one action, in one game for each action."""
    scores = []
    with contextlib.closing(make_env(AtariConfig(game=game, name=game), 1)) as env:
        for action in range(env.spec.num_actions):
            step = env.reset(0)
            scores.append(0.0)
            idle_steps = 0
            while idle_steps < MOST_IDLE_STEPS and not (step.terminated[0] or step.truncated[0]):
                step = env.step(np.array([action]))
                scores[-1] += float(step.score[0])
                idle_steps = 0 if step.score[0] else idle_steps + 1
    return max(scores)


def benchmark_task(game: str, agents: Mapping[str, Agent]) -> Task:
    """Returns a game of Atari 100k. Only a tuning game is also scored without search."""
    score = partial(scoring.atari, also_without_search=game in TUNING_GAMES)
    task = game_task(game, agents, "")
    return replace(task, score=score, steps=STEPS, minutes=None, episodes=EPISODES, seeds=(SEED,))


def write_reports(finished: Mapping[Job, Result], directory: Path) -> None:
    """Prints and saves each agent's comparison with published ones, if it has benchmark games."""
    runs: dict[tuple[str, str], dict[Job, Result]] = {}
    for job, result in finished.items():
        if job.task in GAMES and job.agent != "random":
            runs.setdefault((job.budget, job.agent), {})[job] = result
    for (budget, agent), own in runs.items():
        path = directory / budget / f"atari_100k_{agent}.txt"
        with contextlib.redirect_stdout(io.StringIO()) as output:
            _print_report(own, directory, path)
        path.write_text(output.getvalue(), encoding="utf-8")
        print(f"{output.getvalue()}report: {path}")


def _print_report(runs: Mapping[Job, Result], directory: Path, path: Path) -> None:
    from muzero.cli.evaluate.atari import RunScore, report_scores  # imports torch

    scores = [
        RunScore(
            run=str(job.run_dir(directory)),
            game=GAMES[job.task],
            learner_step=result["learner_steps"],
            games=job.episodes or EPISODES,
            simulations=result["simulations"],
            overrides=list(job.overrides),
            score=result["score"],
        )
        for job, result in runs.items()
    ]
    steps, seconds = (max(each[x] for each in runs.values()) for x in ("env_steps", "seconds"))
    print(f"Atari 100k: a run took at most {steps:,} steps and {seconds / 60:.1f} CPU minutes")
    if missing := sorted(set(GAMES.values()) - {score.game for score in scores}):
        print(f"INCOMPLETE: no result for {', '.join(missing)}")
    report_scores(scores, path.with_suffix(".png"), RESAMPLES)
    if unseen := [score for score in scores if score.game not in TUNING_GAMES]:
        print(f"\nWithout the tuning games ({', '.join(TUNING_GAMES)}):")
        report_scores(unseen, path.with_name(f"{path.stem}_unseen.png"), RESAMPLES)
