"""Trains agents on groups of tasks, and scores their final weights.

    python scripts/bench_suite.py standard --budget time --jobs 2
    python scripts/bench_suite.py Hopper Taxi --agents muzero no_model --seeds 1
    python scripts/bench_suite.py games --minutes 2 --agents rules --opponents rollout:100
    python scripts/bench_suite.py fresh_games --minutes 10
    python scripts/bench_suite.py Quarto backgammon --agents muzero plain --minutes 10
    python scripts/bench_suite.py othello --minutes 4 16 64 256 --games 200
    python scripts/bench_suite.py othello --minutes 64 3to64 --games 200
    python scripts/bench_suite.py held_out --report
    python scripts/bench_suite.py atari_100k --agents muzero --ray auto

Each run uses one core, and times are CPU seconds. A run's result is saved as JSON, and the same
command skips the runs that have one. The output is every run's result, and a page that plots the
scores against environment steps and time. `suite/tasks.py` and `suite/game_tasks.py` define the
tasks and their agents. The baselines and MiniGrid need the extra `suite`. The agent `random` scores
both random play and the best constant action.

In the groups `open_spiel`, `hard_games`, `held_out_games` and `fresh_games`, two controls select
the opponent (`suite/yardstick.py`), unless `--opponents` names it. The agent `controls` measures
only those. The agent `plain` is the plain learner, which then plays the other agents at equal time
per move.

With several budgets, each run of a two-player game also plays that of the budget before it. `3to64`
trains for 3 minutes, and then resumes that run up to 64.
"""

import argparse
from collections.abc import Sequence
from itertools import pairwise, product
from pathlib import Path

from suite.atari import write_reports
from suite.launch import on_ray
from suite.report import Results, print_table, write_plots
from suite.runner import run_all, saved_result
from suite.scoring import against_run
from suite.task import Job, Result
from suite.tasks import BASELINES, GROUPS, SINGLE_PLAYER, TASKS

from muzero.config.store import CONFIG_FILE


def _minutes(text: str) -> str:
    """Returns a budget such as `64` or `3to64` in its usual spelling."""
    ends = [float(each) for each in text.split("to")]
    if not all(before < after for before, after in pairwise([0.0, *ends])):
        raise argparse.ArgumentTypeError("--minutes must be above 0, and a resume must add time")
    return "to".join(f"{each:g}" for each in ends)


def parse(arguments: Sequence[str] | None = None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("tasks", nargs="*", help=f"tasks, or the groups {', '.join(GROUPS)}")
    parser.add_argument("--agents", "--dynamics", nargs="+", help="by default each task's own")
    parser.add_argument("--seeds", nargs="+", type=int, help="by default each task's own")
    parser.add_argument("--budget", choices=("steps", "time"), help="which of a task's two budgets")
    own = parser.add_mutually_exclusive_group()
    own.add_argument(
        "--minutes", nargs="+", type=_minutes, help="time budgets in place of each task's own"
    )
    own.add_argument("--steps", type=int, help="a step budget in place of each task's own")
    parser.add_argument("--episodes", "--games", type=int, help="of the final evaluation")
    parser.add_argument("--opponents", nargs="+", default=[], help="in two-player games")
    parser.add_argument("--set", nargs="+", default=[], help="overrides for the trainer's runs")
    where = parser.add_mutually_exclusive_group()
    where.add_argument("--jobs", type=int, default=1, help="number of concurrent runs")
    where.add_argument(
        "--ray",
        metavar="ADDRESS",
        help="one run per GPU, or else per core, of this Ray cluster; `local` starts one",
    )
    parser.add_argument("--report", action="store_true", help="only report the saved results")
    parser.add_argument("--to", type=Path, default=Path("runs/suite"))
    options = parser.parse_args(arguments)
    if unknown := set(options.tasks) - GROUPS.keys() - TASKS.keys():
        parser.error(f"unknown task {', '.join(unknown)}; choose from {', '.join(GROUPS | TASKS)}")
    names = (task for name in options.tasks or SINGLE_PLAYER for task in GROUPS.get(name, [name]))
    options.tasks = list(dict.fromkeys(names))
    agents = dict.fromkeys(agent for task in options.tasks for agent in TASKS[task].agents)
    if any(TASKS[task].random for task in options.tasks):
        agents["random"] = None
    if unknown := set(options.agents or ()) - agents.keys():
        parser.error(f"unknown agent {', '.join(unknown)}; these tasks have {', '.join(agents)}")
    for name in ("steps", "episodes", "jobs"):
        if (value := getattr(options, name)) is not None and not value > 0:
            parser.error(f"--{name} must be above 0")
    for task in options.tasks:
        if options.budget == "time" and not (options.minutes or TASKS[task].minutes):
            parser.error(f"{task} has no time budget; give one with --minutes")
        if options.budget == "steps" and not (options.steps or TASKS[task].steps):
            parser.error(f"{task} has no step budget; give one with --steps")
    return options


def _budgets(name: str, options: argparse.Namespace) -> list[str]:
    if options.steps:
        return [f"{options.steps}steps"]
    if options.minutes:
        return [f"{minutes}min" for minutes in options.minutes]
    task = TASKS[name]
    is_timed = task.minutes and task.steps is None
    return [f"{task.minutes:g}min" if is_timed else options.budget or "steps"]


def jobs_of(options: argparse.Namespace) -> list[Job]:
    """Returns the jobs seed by seed, so that an interrupted benchmark covers all tasks."""
    episodes, opponents = options.episodes, tuple(options.opponents)
    jobs = []
    for name in options.tasks:
        task = TASKS[name]
        agents = options.agents or task.default_agents or task.agents
        for agent in (each for each in agents if each in task.agents):
            overrides = () if agent in BASELINES else tuple(options.set)
            for seed, budget in product(options.seeds or task.seeds, _budgets(name, options)):
                jobs.append(Job(name, agent, budget, seed, overrides, episodes, opponents))
    played = options.tasks if "random" in (options.agents or ()) else [job.task for job in jobs]
    random = [Job(x, "random", "steps", 0, (), episodes) for x in played if TASKS[x].random]
    return list(dict.fromkeys(random + sorted(jobs, key=lambda job: job.seed)))


def main(arguments: Sequence[str] | None = None) -> None:
    options = parse(arguments)
    jobs = jobs_of(options)
    if options.ray and not options.report:
        with on_ray(None if options.ray == "local" else options.ray) as (launch, num_workers):
            run_all(jobs, options.to, num_workers, launch)
    elif not options.report:
        run_all(jobs, options.to, options.jobs)
    finished = {job: found for job in jobs if (found := saved_result(job, options.to)) is not None}
    if options.agents != ["random"] and all(job.agent == "random" for job in finished):
        raise SystemExit(f"{options.to} has no results for these tasks and agents")
    if len(options.minutes or ()) > 1:
        _report_series(finished, options)
    else:
        _report(finished, jobs[-1].budget, options)
    if len(finished) < len(jobs) and not options.report:
        raise SystemExit(f"{len(jobs) - len(finished)} runs failed; the same command repeats them")


def _report_series(finished: dict[Job, Result], options: argparse.Namespace) -> None:
    """Reports each budget, and then the matches against the budget before it."""
    budgets = [f"{minutes}min" for minutes in options.minutes]
    for budget in budgets:
        print(f"\n{budget}")
        own = {
            x: found for x, found in finished.items() if x.budget == budget or x.agent == "random"
        }
        _report(own, budget, options)

    previous = {after: before for before, after in pairwise(budgets)}
    for job, found in finished.items():
        rival = job._replace(budget=previous.get(job.budget, ""))
        is_trainer = (job.run_dir(options.to) / CONFIG_FILE).is_file()
        if rival in finished and "points" in found and is_trainer:
            games = options.episodes or TASKS[job.task].episodes or 0
            result = against_run(job.run_dir(options.to), rival.run_dir(options.to), games)
            print(
                f"{job.task}, {job.agent}_{job.seed}, {job.budget} against {rival.budget}: {result}"
            )


def _report(finished: dict[Job, Result], budget: str, options: argparse.Namespace) -> None:
    results: Results = {}
    for job, found in finished.items():
        results.setdefault(job.task, {}).setdefault(job.agent, {})[job.seed] = found
    print_table(results)
    write_plots(options.to / f"{budget}.html", results)
    write_reports(finished, options.to)
    for name in results:
        if (tournament := TASKS[name].tournament) and not options.report:
            runs = {(x.agent, x.seed): x.run_dir(options.to) for x in finished if x.task == name}
            for line in tournament(runs, options.episodes or TASKS[name].episodes or 0):
                print(f"{name}, {line}", flush=True)


if __name__ == "__main__":
    main()
