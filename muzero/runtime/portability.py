"""Tests whether a fleet could train what this process can, before a run chooses one."""

import sys
from contextlib import closing

from muzero.config.schema import Config
from muzero.envs.registry import describe_env
from muzero.runtime.child import Child


def why_no_fleet(config: Config) -> str | None:
    """Returns the obstacle and its remedy, or None. It starts a process, which takes seconds."""
    if "ray" in sys.modules and sys.modules["ray"].is_initialized():
        return "this program is already connected to Ray; call ray.shutdown() before training"
    advice = "define and register the environment in a module that env.id or env.factory names"
    try:
        with closing(Child(__name__, config, who="the test process", advice="")) as child:
            child.get_ready()
    except (ValueError, RuntimeError) as error:
        return f"other processes cannot create the environment ({error}); {advice}"
    return None


def service(config: Config) -> object:
    """Creates the environment in the child process; see `Child`."""
    return describe_env(config.env)
