"""Explains how to pass an environment to `muzero.train` if it was passed in another way."""

from types import ModuleType
from typing import Any

from muzero.config.store import config_groups


def check_env_argument(env: Any) -> None:
    """Raises ValueError unless `env` is None, a class or a function."""
    if env is not None and not _is_factory(env):
        raise ValueError(f"env= takes a function or class, not {_how_to_pass(env)}")


def reject_environment(value: Any) -> None:
    """Raises ValueError if a positional argument is an environment, or may create one."""
    if callable(value) or isinstance(value, ModuleType) or _is_instance(value) or _is_spec(value):
        raise ValueError(f"The positional arguments are settings, not {_how_to_pass(value)}")


def _is_instance(value: Any) -> bool:
    return not isinstance(value, type) and hasattr(value, "step") and hasattr(value, "reset")


def _is_spec(value: Any) -> bool:
    return hasattr(value, "entry_point") and hasattr(value, "id")


def _is_factory(value: Any) -> bool:
    return callable(value) and not _is_instance(value)


def _how_to_pass(value: Any) -> str:
    """Describes what was given in place of an environment, and the call that works."""
    if _is_factory(value):
        name = getattr(value, "__name__", "")
        call = f"muzero.train(env={name if name.isidentifier() else '...'})"
        return (
            f"classes or functions. Pass one that makes the environment as {call}, and a network "
            "class as network="
        )
    if isinstance(value, ModuleType):
        return (
            f"the module {value.__name__}. Pass its function or class that makes the environment, "
            f"such as muzero.train(env={value.__name__.rpartition('.')[2]}.env)"
        )
    if isinstance(value, str) or _is_spec(value):
        name = value if isinstance(value, str) else value.id
        is_ours = name in config_groups()["env"]
        settings = f"'env={name}'" if is_ours else f"'env=gym', 'env.id={name}'"
        return f"the name of an environment. Give it in the settings: muzero.train({settings})"
    if hasattr(value, "possible_agents"):
        example = "muzero.train(env=connect_four_v3.env)"
    else:
        name = getattr(getattr(value, "spec", None), "id", "CartPole-v1")
        example = (
            f"muzero.train(env=lambda: gymnasium.make({name!r})), or give a registered id in the "
            f"settings: muzero.train('env=gym', 'env.id={name}')"
        )
    return (
        f"an instance of {type(getattr(value, 'unwrapped', value)).__name__}: a run creates many "
        "environments. Pass the class itself or a function that makes a single new one, as in "
        f"{example}"
    )
