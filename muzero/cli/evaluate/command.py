"""`muzero-evaluate`: measures the strength of a run's agent."""

import json
import sys
from dataclasses import replace
from pathlib import Path
from statistics import fmean
from typing import TYPE_CHECKING, Any

from muzero.cli.command import run_command
from muzero.cli.evaluate.arguments import AtariArguments, EvaluateArguments, LadderArguments
from muzero.host import engine_command
from muzero.storage.runs import check_checkpoint, results_folder, run_folder

if TYPE_CHECKING:
    from torch import Tensor

    from muzero.config.schema import Config
    from muzero.runtime.assembly.components import Builder

_FRESH_SEED = 1  # for a checkpoint that was selected by evaluations during training
_DEFAULT_GAMES = 20  # for a run that was trained without evaluation


def main() -> None:
    """Entry point of the command, and of `muzero-evaluate ladder` and `muzero-evaluate atari`."""
    if sys.argv[1:2] == ["ladder"]:
        run_command(
            _ladder, LadderArguments, program="muzero-evaluate ladder", arguments=sys.argv[2:]
        )
    elif sys.argv[1:2] == ["atari"]:
        run_command(_atari, AtariArguments, program="muzero-evaluate atari", arguments=sys.argv[2:])
    else:
        run_command(evaluate, EvaluateArguments, program="muzero-evaluate")


def _ladder(arguments: LadderArguments, overrides: list[str]) -> None:
    from muzero.cli.evaluate.ladder import ladder

    ladder(arguments, overrides)


def _atari(arguments: AtariArguments, overrides: list[str]) -> None:
    from muzero.cli.evaluate.atari import evaluate_atari

    evaluate_atari(arguments, overrides)


def evaluate(arguments: EvaluateArguments, overrides: list[str]) -> None:
    """Evaluates the agent and prints one line per report. The last output line is JSON."""
    # torch is too slow to import for `--help`.
    from muzero.config.dynamics import searched_note
    from muzero.config.validate import check_for_playing
    from muzero.runtime.assembly.components import Builder
    from muzero.runtime.assembly.devices import configure_torch
    from muzero.runtime.periodic_evaluation.evaluator import evaluation_simulations, for_evaluation
    from muzero.runtime.players import (
        acting_weights,
        follow_checkpoint,
        load_config_for_inference,
        open_checkpoint,
        selects_best,
    )

    configure_torch(arguments.threads)
    seeds = _seeds(arguments)
    run_dir = run_folder(arguments.run)
    config = load_config_for_inference(run_dir, overrides)
    evaluation = config.evaluation
    _choose_games(config, arguments, overrides)
    if arguments.simulations is not None:
        evaluation.num_simulations = arguments.simulations
        evaluation.graph_simulations = 0
    if arguments.exhaustive is not None:
        evaluation.exhaustive = arguments.exhaustive
    check_for_playing(config)
    evaluation.interval = 0  # the whole run's work limits endless games, not that of one interval
    best = selects_best(run_dir, arguments.checkpoint, arguments.step)
    checkpoint = open_checkpoint(run_dir, arguments.step, best=best)
    follow_checkpoint(config, checkpoint)
    builder = for_evaluation(Builder.of(config))
    if arguments.positions is not None and (unfit := _unfit_for_positions(arguments)):
        raise ValueError(f"{', '.join(unfit)}: not supported with positions=...; omit them")
    _reject_unsupported(arguments, overrides, builder)
    if best and seeds is None:
        seeds = [_FRESH_SEED]
    weights, version = acting_weights(checkpoint, builder)
    simulations = evaluation_simulations(config)
    most = "at most " if evaluation.stop_early else ""
    print(
        f"{builder.spec.name}, learner step {version}, {most}{simulations} simulations per move"
        f"{searched_note(config.search)}; run {run_dir}"
    )
    if simulations and evaluation.graph_simulations and config.search.dynamics == "learned":
        print(f"a trusted model plans with up to {evaluation.graph_simulations:,} more per episode")
    print(conditions(builder.config.env))
    if arguments.positions is not None:
        from muzero.cli.evaluate.epd import evaluate_at_epd, plays_chess
        from muzero.cli.evaluate.positions import evaluate_at_positions, position_files

        files = position_files(arguments.positions)
        if plays_chess(config.env):
            if arguments.positions == "builtin" or arguments.processes is not None:
                raise ValueError(
                    "positions=builtin and processes= are for connect four; name only an EPD file"
                )
            evaluate_at_epd(builder, weights, version, files, simulations)
            return
        evaluate_at_positions(
            config,
            weights,
            version,
            files,
            num_simulations=simulations,
            processes=arguments.processes,
        )
        return
    if arguments.video is not None:
        record_episode(
            builder, weights, version, Path(arguments.video), seed=(seeds or [_FRESH_SEED])[0]
        )
        return
    if seeds is None:
        print("with the seed of the evaluations during training; seeds=[1] uses a new one")
    else:
        print(f"with seeds {seeds}, which no evaluation during training has used")
    folder = results_folder(arguments.run) / "evaluation" / f"command_step_{version:08d}"
    final: dict[str, Any] = {
        "run": str(run_dir),
        "learner_step": version,
        "simulations": simulations,
        "checkpoint": "best" if best else "newest" if arguments.step is None else "step",
        "seeds": seeds,
    }
    final |= _evaluated(builder, weights, version, seeds, folder=folder)
    if arguments.baselines:
        no_search = Builder.of(replace(config, evaluation=replace(evaluation, num_simulations=0)))
        network = _evaluated(no_search, weights, version, seeds, "the network without search")
        start = builder.network().state_dict()
        untrained = _evaluated(builder, start, 0, seeds, "the same search, untrained network")
        final["baselines"] = {"network": network, "untrained": untrained}
    print(json.dumps(final))


def _choose_games(config: "Config", arguments: EvaluateArguments, overrides: list[str]) -> None:
    """Sets the opponents and the number of games, also for a run that trained without any."""
    from muzero.config.environments import OpenSpielConfig

    evaluation = config.evaluation
    given = {override.partition("=")[0] for override in overrides}
    if arguments.opponent is not None:
        evaluation.opponents = [arguments.opponent]
    elif "evaluation.opponents" not in given:
        saved = evaluation.opponents
        # A Gymnasium game without opponents is already played against random moves, in a batch.
        if saved or isinstance(config.env, OpenSpielConfig) or config.env.seats:
            evaluation.opponents = _without_engines(saved) or ["random"]

    if arguments.games is not None:
        evaluation.games = arguments.games
    elif evaluation.games == 0 and "evaluation.games" not in given:
        evaluation.games = _DEFAULT_GAMES


def _without_engines(saved: list[str]) -> list[str]:
    """Drops programs: a saved config may be someone else's, such as a cloned repository's."""
    prefixes = (*engine_command.PREFIXES, engine_command.PYTHON)
    engines = [name for name in saved if name.startswith(prefixes)]
    for name in engines:
        print(f"Skipping the saved opponent {name!r}; pass it as opponent= to start it.")
    return [name for name in saved if name not in engines]


def _reject_unsupported(
    arguments: EvaluateArguments, overrides: list[str], builder: "Builder"
) -> None:
    """Rejects unsupported evaluation arguments; those from the run's config only print a note."""
    from muzero.runtime.periodic_evaluation.evaluator import unfit_settings

    spec, unfit = builder.spec, unfit_settings(builder)
    for name in ("positions", "video", "baselines"):
        if getattr(arguments, name):
            builder.algorithm.require("search", f"{name}=...")
    if arguments.opponent is not None and max(spec.num_players, spec.num_seats) == 1:
        raise ValueError(
            f"opponent={arguments.opponent}: {spec.name} has one player, whose episodes are "
            "evaluated; leave it out"
        )
    if unfit is None:
        return
    own = ("evaluation.opponents=", "evaluation.exhaustive=")
    asked = any(override.startswith(own) for override in overrides)
    if arguments.opponent is not None or arguments.exhaustive or asked:
        raise ValueError(unfit)
    print(f"not evaluated as the run's config says: {unfit}")


def _unfit_for_positions(arguments: EvaluateArguments) -> list[str]:
    """Returns the given arguments that apply only to games."""
    plain = EvaluateArguments()
    names = ("seeds", "opponent", "games", "exhaustive", "baselines", "video")
    return [name for name in names if getattr(arguments, name) != getattr(plain, name)]


def _seeds(arguments: EvaluateArguments) -> list[int] | None:
    """Returns the new seeds to evaluate with; None means the seed used during training."""
    check_checkpoint(arguments.checkpoint, arguments.step)
    seeds = arguments.seeds
    if seeds is None:
        return None
    if not seeds or len(set(seeds)) < len(seeds) or min(seeds) < 0:
        raise ValueError(f"seeds={seeds} must be different numbers of at least 0, such as [1,2,3]")
    return seeds


def _evaluated(
    builder: "Builder",
    weights: "dict[str, Tensor]",
    version: int,
    seeds: list[int] | None,
    who: str = "",
    *,
    folder: Path | None = None,
) -> dict[str, Any]:
    """Evaluates with every seed, prints one line per report, and returns them as JSON data.

    Raises:
        ValueError: There are fewer distinct games than the config requires.
    """
    from muzero.evaluation.progress import print_progress, showing_progress
    from muzero.runtime.periodic_evaluation.evaluator import (
        RunEvaluator,
        as_metrics,
        cut_short,
        too_few_distinct,
    )

    evaluator, results = RunEvaluator(builder), []
    for seed in [None] if seeds is None else seeds:
        place = folder
        if folder is not None and seed is not None:
            place = folder.with_name(f"{folder.name}_seed_{seed}")
        of_seed = f"seed {seed}" if seeds is not None and len(seeds) > 1 else ""
        with showing_progress(" ".join(filter(None, ("evaluating", who, of_seed))), print_progress):
            reports = evaluator.evaluate(weights, version, place, fresh_seed=seed)
        if not reports:
            raise ValueError("nothing was evaluated; give, for example, opponent=random games=20")
        for report in reports:
            print(": ".join(filter(None, (who, of_seed, describe(report)))))
            if note := cut_short(report):
                print(note)
        if problem := too_few_distinct(reports, builder.config.evaluation):
            raise ValueError(problem)
        results.append(reports)
    if seeds is None or len(seeds) == 1:
        return _one_object(results[0])
    every = [as_metrics(reports) for reports in results]
    if any("evaluation/success_rate" in metrics for metrics in every):
        for metrics in every:  # an environment may mention success only when there is one
            metrics.setdefault("evaluation/success_rate", 0.0)
    spread = {name: _spread([metrics[name] for metrics in every]) for name in every[0]}
    for name, figures in spread.items():
        line = ", ".join(f"{figure} {value:.4g}" for figure, value in figures.items())
        print(": ".join(filter(None, (who, f"over {len(seeds)} seeds", f"{name} {line}"))))
    by_seed = [
        {"seed": seed} | _one_object(reports) for seed, reports in zip(seeds, results, strict=True)
    ]
    return {"by_seed": by_seed, "over_seeds": spread}


def _one_object(reports: list[dict[str, Any]]) -> dict[str, Any]:
    return reports[0] if len(reports) == 1 else {"reports": reports}


def _spread(values: list[float]) -> dict[str, float]:
    return {"mean": fmean(values), "min": min(values), "max": max(values)}


def describe(report: dict[str, Any]) -> str:
    """Formats a report as one line of text."""
    from muzero.config.algorithms import read_reports  # Ctrl-C is not yet handled at the top

    if (own := read_reports("describe", report)) is not None:
        return str(own)
    if "episodes" in report:
        from muzero.metrics.formatting import format_score  # `--help` needs no NumPy

        names = {"mean": "mean", "std": "std", "min": "min", "iqm": "IQM"}
        scores = ", ".join(f"{title} {format_score(report[key])}" for key, title in names.items())
        solved = f", {report['success_rate']:.1%} solved" if "success_rate" in report else ""
        return f"{report['episodes']} episodes: {scores}{solved}"
    results = ", ".join(
        f"{report[counts]} {word} [{{:.2f}}, {{:.2f}}]".format(*report[f"{rate}_rate_interval"])
        for counts, word, rate in (
            ("wins", "won", "win"),
            ("draws", "drawn", "draw"),
            ("losses", "lost", "loss"),
            ("undecided", "truncated without a result", "undecided"),
        )
        if counts != "undecided" or report[counts]
    )
    line = (
        f"against {report['opponent']}: {results} of {report['games']} distinct games "
        f"({report['duplicate_games']} duplicates left out); brackets show 95 % confidence "
        "intervals"
    )
    if "opponent_simulations" in report:
        line += f"; the opponent had its own {report['opponent_simulations']} simulations per move"
    if ahead := report["cut_games"] - report["undecided"]:
        line += f"; {ahead} truncated games were decided by their scores so far"
    if report.get("resigned_games"):
        line += f"; the engine resigned {report['resigned_games']} games"
    if report.get("adjudicated_games"):
        line += f"; removing dead stones changed {report['adjudicated_games']} results"
    if report.get("repetition_games"):
        line += f"; {report['repetition_games']} games ended with a repeated position"
    if "losing_lines" in report:
        line += (
            f"; optimal moves {report['optimal_move_rate']:.4f} of {report['positions']} "
            f"positions, {report['losing_lines']} losing lines of {report['lines']}"
        )
    return line


def conditions(env: Any) -> str:
    """Formats the environment's settings, which determine what a score means."""
    from dataclasses import asdict

    settings = {name: value for name, value in asdict(env).items() if name != "interface"}
    return "environment: " + ", ".join(f"{name}={value}" for name, value in settings.items())


def record_episode(
    builder: "Builder", weights: "dict[str, Tensor]", version: int, path: Path, *, seed: int
) -> None:
    """Plays one episode with these weights and saves it. The last output line is JSON."""
    from muzero.evaluation.video import check_video, write_video
    from muzero.runtime.periodic_evaluation.evaluator import limited_env

    config = limited_env(builder)
    check_video(path, config)
    agent = builder.agent(1)
    agent.model.load(weights, version)
    video = write_video(path, config, agent, seed=seed)
    print(f"wrote {path}: {len(video.values)} steps, score {video.score:g}")
    final = {"video": str(path), "steps": len(video.values), "score": video.score}
    print(json.dumps(final | {"learner_step": version, "seed": seed}))


if __name__ == "__main__":
    main()
