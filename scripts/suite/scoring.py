"""The ways to score a run's final weights."""

import contextlib
import io
import json
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from statistics import mean
from typing import TYPE_CHECKING, Any

import numpy as np

import muzero
from muzero.config.store import load_config
from muzero.envs.game import Game
from muzero.report.dynamics import ModelMatch
from muzero.runs import Run
from suite.task import Result, RunDirs
from suite.trial import Step, Trial, summary

if TYPE_CHECKING:
    from muzero.evaluation.base import Player

OPPONENTS = ("rollout:100", "rollout:1000")
MATCH_SIMULATIONS, MAX_OPENING_MOVES, MAX_ROUNDS = 64, 4, 20
_COMPARED = ("score", "solved")


def held_out(trial: Trial, run: Run) -> Result:
    """Plays the task's held-out episodes without noise, with and without search."""
    config = load_config(run.folder)
    sees_actions = getattr(config.env, "previous_action", False)
    needs_episode = config.env.num_stacked_frames != 1 and not sees_actions

    def play(num_simulations: int | None) -> Result:
        agent, returns = run.agent(num_simulations=num_simulations), []

        def act(steps: list[Step]) -> Any:
            if needs_episode:
                return [agent.choose(*steps[0], env=trial.envs[0]).action]
            observations, infos = zip(*steps, strict=True)
            masks = [info["action_mask"] for info in infos if "action_mask" in info]
            legal = np.array(masks) if masks else None
            states = trial.running if config.search.dynamics == "rules" else None
            return agent.act(list(observations), legal, states, episodes=trial.running)

        trial.successes.clear()
        size = 1 if needs_episode else trial.episodes
        for first in range(0, trial.episodes, size):
            agent.reset()
            returns += trial.returns(act, range(first, first + size))
        solved = {"solved": mean(trial.successes)} if trial.successes else {}
        return summary(returns) | solved

    alone = {f"{name}_without_search": x for name, x in play(0).items() if name in _COMPARED}
    return play(None) | alone


def solved(trial: Trial, run: Run) -> Result:
    """Adds to `held_out` the mean score of `muzero.solve` with a CPU second per instance."""
    agent, first = run.agent(), trial.task.first_episode_seed
    found = mean(
        muzero.solve(agent, seconds=1.0, seed=seed, clock=time.process_time).score
        for seed in range(first, first + trial.episodes)
    )
    return held_out(trial, run) | {"score_of_solve": found}


def atari(trial: Trial, run: Run, *, also_without_search: bool = True) -> Result:
    """Returns the scores of `muzero-evaluate atari`."""
    from muzero.cli.evaluate.atari import AtariArguments, evaluate_atari

    def play(simulations: int | None) -> Result:
        to = run.folder / "atari"
        arguments = AtariArguments(
            runs=[str(run.folder)], games=trial.episodes, simulations=simulations, to=str(to)
        )
        evaluate_atari(arguments, [])
        return dict(json.loads((to / "scores.json").read_text())[-1])

    found = play(None)
    alone = {"score_without_search": play(0)["score"]} if also_without_search else {}
    return {"score": found["score"], "simulations": found["simulations"]} | alone


def logged(metric: str) -> Callable[[Trial, Run], Result]:
    """Returns a function that takes this metric of the run's last evaluation as the score."""
    return lambda _, run: {"score": float(run.metrics[metric][-1])}


def seats(_: Trial, run: Run) -> Result:
    """Returns the exact measures and the returns of the last evaluation of a game with seats."""
    shown = ("nash_conv", "exploitability", "mean_return", "standard_error")
    names = [name for name in run.metrics if name.endswith(shown)]
    return {name.partition("/")[2]: float(run.metrics[name][-1]) for name in names}


def evaluated(trial: Trial, run: Run) -> Result:
    """Returns the mean score or the fraction of the points that `muzero-evaluate` reports."""
    report = _evaluate(run.folder, trial.episodes)
    return {"score": report["mean"] if "mean" in report else points_of(report)}


def matches(trial: Trial, run: Run) -> Result:
    """Plays distinct games against each opponent, and against the first also without search."""
    from muzero.envs.registry import make_game
    from muzero.evaluation.evaluator import make_opponent

    game = make_game(load_config(run.folder).env)
    return _matches(trial, run, lambda name: make_opponent(name, game))


def searched_matches(
    trial: Trial, run: Run, names: Sequence[str], num_simulations: int | None = MATCH_SIMULATIONS
) -> Result:
    """Plays these opponents only with search, since one match takes minutes in shogi.

    The result also says whether that search used the rules or the learned model, and has the
    points that the model took from the rules, if they have played.

    Args:
        num_simulations: None takes those of the run's evaluation.
    """
    from muzero.envs.registry import make_game
    from muzero.evaluation.evaluator import make_opponent
    from muzero.runtime.players import agent_checkpoint, dynamics_of

    game = make_game(load_config(run.folder).env)
    played = {
        x: _match(run, make_opponent(x, game), trial.episodes, num_simulations) for x in names
    }
    saved = agent_checkpoint(run.folder)
    found = totals(played) | {"dynamics": dynamics_of(saved)}
    if match := ModelMatch.of(run.folder, saved.step):
        found["model_points"] = round(match.points, 3)
    return found


def compiled_matches(trial: Trial, run: Run) -> Result:
    """Plays `matches` in one of `suite.own_games`, whose opponents are compiled."""
    from suite.rollouts import CompiledRollouts

    return _matches(trial, run, lambda name: CompiledRollouts(int(name.removeprefix("rollout:"))))


def _matches(trial: Trial, run: Run, make_rival: Callable[[str], "Player"]) -> Result:
    opponents = trial.job.opponents or OPPONENTS
    played = {name: _match(run, make_rival(name), trial.episodes) for name in opponents}
    alone = _match(run, make_rival(opponents[0]), trial.episodes, num_simulations=0)
    played[f"{opponents[0]} without search"] = alone
    return totals(played)


def totals(played: dict[str, Result]) -> Result:
    """Returns the points and the numbers of games of the matches against each opponent."""
    return {
        "points": {name: round(points_of(match), 3) for name, match in played.items()},
        "games": {name: match["games"] for name, match in played.items()},
    }


def against_prepared(runs: RunDirs, games: int) -> Iterator[str]:
    """Yields the points of each form of a game against the prepared form of the same seed."""
    from suite.rollouts import OtherForm

    for (agent, seed), run_dir in runs.items():
        if agent != "prepared" and (prepared := runs.get(("prepared", seed))):
            rival = OtherForm(Run(prepared).agent(num_simulations=MATCH_SIMULATIONS))
            report = _match(Run(run_dir), rival, games)
            yield f"{agent}_{seed}: {points_of(report):.0%} of {report['games']} distinct games"


def _match(
    run: Run, rival: "Player", games: int, num_simulations: int | None = MATCH_SIMULATIONS
) -> Result:
    from muzero.envs.registry import make_game
    from muzero.runtime.assembly.components import Builder
    from muzero.runtime.players import agent_player

    config = load_config(run.folder)
    player = agent_player(Builder.of(config), run.agent(num_simulations=num_simulations))
    return play_match(player, rival, make_game(config.env), games)


def play_match(player: "Player", rival: "Player", game: Game, games: int) -> Result:
    """Plays until this many games are distinct, and returns the summary for `player`."""
    from muzero.evaluation.arena import MatchResult, draw_setups, play_games

    match = MatchResult([])
    for seed in range(MAX_ROUNDS):
        if (missing := games - len(match.distinct())) <= 0:
            break
        setups = draw_setups(
            game, games=missing + missing % 2, max_opening_moves=MAX_OPENING_MOVES, seed=seed
        )
        match.records.extend(play_games(player, rival, game, setups))
    return match.summary()


def against_run(run_dir: Path, rival: Path, games: int) -> str:
    """Describes a run's points against another run of its game."""
    from muzero.runtime.assembly.components import Builder
    from muzero.runtime.players import agent_player

    agent = Run(rival).agent(num_simulations=MATCH_SIMULATIONS)
    return described(
        _match(Run(run_dir), agent_player(Builder.of(load_config(rival)), agent), games)
    )


def against_reference(runs: RunDirs, games: int) -> Iterator[str]:
    """Yields each variant's points against the agent `reference` of its seed, with 95 % margins."""
    for (agent, seed), run_dir in runs.items():
        if agent != "reference" and (reference := runs.get(("reference", seed))):
            yield f"{agent}_{seed}: {described(_evaluate(run_dir, games, reference))}"


def described(report: Result) -> str:
    """Describes the points of a match, with their 95 % margin."""
    points = points_of(report)
    variance = report["win_rate"] + _halves(report) / 4 - points**2
    margin = 1.96 * (variance / report["games"]) ** 0.5
    return f"{points:.0%} ± {margin:.0%} of {report['games']} distinct games"


def against_all_checkpoints(runs: RunDirs, games: int) -> Iterator[str]:
    """Yields each final agent's mean and worst points against the checkpoints of all runs."""
    exported: dict[Path, list[Path]] = {}
    for run_dir in runs.values():
        for kept in sorted(run_dir.glob("checkpoints/step_*")):
            if not (to := run_dir / f"agent_{kept.name}").exists():
                Run(run_dir).export(to, step=int(kept.name.removeprefix("step_")))
            exported.setdefault(run_dir, []).append(to)
    for run_dir, own in exported.items():
        others = [to for each in exported.values() for to in each if to != own[-1]]
        points = {to: points_of(_evaluate(run_dir, games, to)) for to in others}
        worst = min(others, key=points.__getitem__)
        yield (
            f"{run_dir.name}: mean {mean(points.values()):.0%}, worst {points[worst]:.0%} "
            f"(against {worst.parent.name}, {worst.name})"
        )


def _evaluate(run_dir: Path, games: int, opponent: Path | None = None) -> Result:
    from muzero.cli.evaluate.command import EvaluateArguments, evaluate

    name = None if opponent is None else str(opponent.absolute())
    with contextlib.redirect_stdout(io.StringIO()) as output:
        evaluate(EvaluateArguments(run=str(run_dir), games=games, opponent=name), [])
    return dict(json.loads(output.getvalue().splitlines()[-1]))


def points_of(report: Result) -> float:
    """Returns the fraction of the points in a match's summary."""
    return float(report["win_rate"] + _halves(report) / 2)


def _halves(report: Result) -> float:
    """Returns the fraction of games that count as half a point."""
    return float(report["draw_rate"] + report["undecided_rate"])
