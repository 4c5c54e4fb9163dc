"""Validation of the `data` section."""

from collections.abc import Iterator

from muzero.config.checks.problem import Problem
from muzero.config.schema import Config


def data_problems(config: Config) -> Iterator[Problem]:
    """Yields each setting that conflicts with the use of recorded data."""
    data = config.data
    if not data.paths:
        if data.offline or data.pretrain_steps:
            setting = "data.offline" if data.offline else "data.pretrain_steps"
            given = "true" if data.offline else data.pretrain_steps
            reason = f"is {given}, but there is no recorded data"
            yield Problem(setting, reason, "name it with data.paths=[...]")
        return
    if "" in data.paths:
        yield Problem("data.paths", f"is {data.paths}", "remove the empty entry")
    if not data.offline:
        age = config.replay.max_behaviour_age
        if age is not None and age < data.pretrain_steps:
            yield Problem(
                "replay.max_behaviour_age",
                f"is {age}, so the recorded data would expire before "
                f"data.pretrain_steps={data.pretrain_steps}",
                "raise it, or set it to null",
            )
        return
    for name, value, unset in (
        ("data.pretrain_steps", data.pretrain_steps, 0),
        ("replay.max_env_steps", config.replay.max_env_steps, None),
        ("replay.max_times_sampled", config.replay.max_times_sampled, None),
        ("replay.max_behaviour_age", config.replay.max_behaviour_age, None),
    ):
        if value != unset:
            yield Problem(
                name,
                f"is {value}, which needs self-play, but data.offline is true",
                f"set it to {'null' if unset is None else unset}, or data.offline to false",
            )
