"""Validation of the `data` section."""

from collections.abc import Iterator

from muzero.config.schema import Config


def data_problems(config: Config) -> Iterator[str]:
    """Yields one message for each setting that conflicts with the use of recorded data."""
    data = config.data
    if not data.paths:
        if data.offline or data.pretrain_steps:
            setting = (
                "offline is true" if data.offline else f"pretrain_steps is {data.pretrain_steps}"
            )
            yield f"data.{setting}, but there is no recorded data; name it with data.paths=[...]"
        return
    if "" in data.paths:
        yield f"data.paths is {data.paths}; remove the empty entry"
    if not data.offline:
        age = config.replay.max_behaviour_age
        if age is not None and age < data.pretrain_steps:
            yield (
                f"replay.max_behaviour_age is {age}, so the recorded data would expire before "
                f"data.pretrain_steps={data.pretrain_steps}; raise it, or set it to null"
            )
        return
    for name, value, unset in (
        ("data.pretrain_steps", data.pretrain_steps, 0),
        ("replay.max_env_steps", config.replay.max_env_steps, None),
        ("replay.max_times_sampled", config.replay.max_times_sampled, None),
        ("replay.max_behaviour_age", config.replay.max_behaviour_age, None),
    ):
        if value != unset:
            yield (
                f"{name} is {value}, which needs self-play, but data.offline is true; set it to "
                f"{'null' if unset is None else unset}, or data.offline to false"
            )
