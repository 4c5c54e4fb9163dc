"""`muzero-solve`: searches one instance of a deterministic task for its best episode."""

import json
from dataclasses import asdict, dataclass
from pathlib import Path

from muzero.cli.command import REQUIRED, run_command


@dataclass(kw_only=True, slots=True)
class SolveArguments:
    """Search one instance with a run's agent, and print the best complete episode."""

    run: str = REQUIRED
    """Run directory, or `latest`."""
    seconds: float = 10.0
    """Time for the search. More never gives a lower score."""
    seed: int = 0
    """The seed of the environment's `reset`."""
    options: str | None = None
    """A JSON file with the `options` of `reset`, which may describe the instance."""
    step: int | None = None
    """Learner step of the checkpoint; null uses the newest."""


def main() -> None:
    """Entry point of the command."""
    run_command(solve_instance, SolveArguments, program="muzero-solve")


def solve_instance(arguments: SolveArguments, overrides: list[str]) -> None:
    """Prints the solution. The last output line is JSON with its actions and its score."""
    # Torch is too slow to import for `--help`.
    from muzero.evaluation.solve import solve
    from muzero.runtime.players import load_agent

    options = None
    if arguments.options is not None:
        try:
            options = json.loads(Path(arguments.options).read_bytes())
        except ValueError as error:
            raise ValueError(f"options={arguments.options} is not valid JSON: {error}") from error
        if not isinstance(options, dict):
            raise ValueError(f"options={arguments.options} must hold a JSON object")
    if arguments.seed < 0:
        raise ValueError(f"seed={arguments.seed} must be 0 or more")
    agent = load_agent(arguments.run, step=arguments.step, overrides=overrides)
    solution = solve(agent, seconds=arguments.seconds, seed=arguments.seed, options=options)
    end = "" if solution.terminated else ", until the time limit"
    print(f"score {solution.score:g} in {len(solution.actions)} moves{end}")
    print(json.dumps(asdict(solution)))


if __name__ == "__main__":
    main()
