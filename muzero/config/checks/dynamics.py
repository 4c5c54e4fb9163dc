"""The settings that keep a run from switching between the rules and its learned model."""

from collections.abc import Iterator

from muzero.config.checks.problem import Problem
from muzero.config.schema import Config


def switching_obstacle(config: Config) -> str | None:
    """Returns a clause that says which setting rules out `search.switches_dynamics`, if any."""
    is_async = getattr(config.env, "vectorization", None) == "async"
    has_server = getattr(config.runtime, "inference", None) == "central"
    reasons = {
        "steps in copies would exceed replay.max_env_steps": config.replay.max_env_steps,
        "data.offline plays no games": config.data.offline,
        "selfplay.model_check_fraction is 0": not config.selfplay.model_check_fraction,
        "env.vectorization=async keeps the games in other processes": is_async,
        "a custom layout cannot search the rules": config.network.kind == "custom",
        "reanalyze has no states to search the rules from": config.reanalyze.fresh_fraction,
        "search.pipelined cannot search the rules": config.search.pipelined,
        "runtime.inference=central cannot search the rules": has_server,
    }
    return next((reason for reason, applies in reasons.items() if applies), None)


def switching_problems(config: Config) -> Iterator[Problem]:
    """Yields a problem if a run that switches could not use both kinds of dynamics."""
    if config.search.switches_dynamics and (obstacle := switching_obstacle(config)):
        yield Problem(
            "search.switches_dynamics",
            f"is true, but {obstacle}",
            "set search.dynamics=learned, or undo that setting",
        )
