"""Runs the detection of layouts on a two-player game, without the rest of the probe."""

from contextlib import ExitStack

from muzero.config.schema import Config
from muzero.envs.registry import make_spec
from muzero.envs.task.declaration import declaration
from muzero.envs.task.description import TaskDescription
from muzero.envs.task.detection import Sample, select_layout
from muzero.layouts import Match


def detected(env, wanted="board"):
    with ExitStack() as resources:
        unused = dict.fromkeys(("once", "played", "allowance"))
        sample = Sample(
            config=Config(env=env),
            spec=make_spec(env),
            declared=declaration(env),
            is_named=False,
            resources=resources,
            **unused,
        )
        match = select_layout(sample, wanted)
    if not isinstance(match, Match):
        return TaskDescription(misfits=tuple(match))
    return TaskDescription(found=match.layout, **match.properties)
