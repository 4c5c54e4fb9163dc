"""`muzero-evaluate ladder`: Elo ratings of a run's checkpoints and of fixed players."""

import json
from dataclasses import dataclass, field

from muzero.cli.command import REQUIRED
from muzero.storage.runs import results_folder, run_folder


@dataclass(kw_only=True, slots=True)
class LadderArguments:
    """Rate a run's checkpoints and fixed players by playing them against each other."""

    run: str = REQUIRED
    """Run directory. `evaluation/elo.csv` and, with the extra `plots`, `evaluation/elo.png` are written there."""
    checkpoints: int = 8
    """Number of checkpoints to rate, spread evenly over the steps (`runtime.checkpoint_keep_interval` keeps checkpoints from all of training)."""
    players: list[str] = field(default_factory=lambda: ["random", "rollout:100"])
    """Fixed players: `random`, `rollout:<simulations>`, `alphabeta:<depth>`, `perfect`, or other runs (directories, or `builtin:connect_four`)."""
    anchor: str = "random"
    """The player rated 0: one of `players`, or a checkpoint such as `"step 2000"`."""
    games: int = 40
    """Games per pairing, with sides swapped. Each checkpoint plays the next two, and each fixed player plays three checkpoints."""
    simulations: int | None = None
    """Simulations per move of the checkpoints; null uses the run's setting, and 0 plays without search."""
    threads: int = 1
    """CPU threads of torch."""


def ladder(arguments: LadderArguments, overrides: list[str]) -> None:
    """Plays the ladder and prints and saves the ratings. The last output line is JSON."""
    from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn

    from muzero.config.validate import check_for_playing
    from muzero.evaluation.ladder import as_table, can_draw, write_csv, write_png
    from muzero.metrics.progress import shared_console
    from muzero.runtime.build.devices import configure_torch
    from muzero.runtime.periodic_evaluation.ladder import play_ladder

    # Imported here because torch is too slow to import for `--help`.
    from muzero.runtime.players import load_config_for_inference

    for name in ("checkpoints", "games"):
        if getattr(arguments, name) < 1:
            raise ValueError(f"{name}={getattr(arguments, name)} must be at least 1")
    configure_torch(arguments.threads)
    run_dir = run_folder(arguments.run)
    config = load_config_for_inference(run_dir, overrides)
    if arguments.simulations is not None:
        config.evaluation.num_simulations = arguments.simulations
    check_for_playing(config)
    console, folder = shared_console(), results_folder(arguments.run) / "evaluation"
    bar = Progress(
        BarColumn(),
        MofNCompleteColumn(),
        TextColumn("pairs  {task.fields[pair]}"),
        console=console,
        transient=True,
        disable=not console.is_terminal,
    )
    with bar:
        task = bar.add_task("pairs", total=None, pair="")
        result = play_ladder(
            config,
            run_dir,
            max_checkpoints=arguments.checkpoints,
            players=arguments.players,
            anchor=arguments.anchor,
            games=arguments.games,
            folder=folder / "ladder",
            on_progress=lambda done, total, pair: bar.update(
                task, completed=done, total=total, pair=pair
            ),
        )
    standings = result.standings()
    print(as_table(standings))
    table, picture = folder / "elo.csv", folder / "elo.png"
    written, drawn = False, can_draw()
    try:
        folder.mkdir(parents=True, exist_ok=True)
        write_csv(table, standings)
        written = True
        if drawn:
            write_png(picture, standings, f"{config.env.name}, {arguments.anchor} is 0")
            print(f"wrote {table} and {picture}")
        else:
            print(
                f"wrote {table}; no elo.png, since matplotlib is not installed: pip install "
                "'muzero-trainer[plots]'"
            )
    except OSError as error:
        drawn = False
        print(f"{folder} cannot be written to ({error.strerror}): the table above is all there is")
    final = {
        "run": str(run_dir),
        "anchor": arguments.anchor,
        "players": [standing.to_json() for standing in standings],
        "csv": str(table) if written else None,
        "png": str(picture) if drawn else None,
    }
    print(json.dumps(final))
