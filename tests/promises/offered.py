"""Lists the public functions, classes and members of modules, with their parameters.

Running `python -m tests.promises.offered` with a released version prints its public API.
"""

import importlib
import inspect
from collections.abc import Callable, Iterator
from typing import Any

PACKAGES = ("muzero", "mcts", "reanalyze")
MODULES = (
    *PACKAGES,
    "mcts.export",
    "mcts.pipeline",
    "muzero.check_environment",
    "muzero.checkpoint",
    "muzero.config.compose",
    "muzero.config.environments",
    "muzero.deploy.export",
    "muzero.envs",
    "muzero.envs.problems",
    "muzero.envs.registry",
    "muzero.evaluate",
    "muzero.evaluate.atari",
    "muzero.evaluate.ladder",
    "muzero.evaluation",
    "muzero.evaluation.agent",
    "muzero.evaluation.solve",
    "muzero.export",
    "muzero.inference",
    "muzero.inspect_run",
    "muzero.learner",
    "muzero.metrics",
    "muzero.network",
    "muzero.play.__main__",
    "muzero.replay",
    "muzero.runs",
    "muzero.runtime.controller",
    "muzero.runtime.launch",
    "muzero.runtime.local",
    "muzero.runtime.players",
    "muzero.selfplay",
    "muzero.train",
    "muzero.weights",
)
"""Packages, modules that the manual names, and the commands."""


def offered(modules: tuple[str, ...] = MODULES) -> dict[str, inspect.Signature | None]:
    """Returns signatures by name, such as `mcts.Search.result`; None for non-callables."""
    return {
        name: _signature(value)
        for module in modules
        for name, value in _members(importlib.import_module(module))
    }


def _members(module: Any) -> Iterator[tuple[str, Any]]:
    """Yields a module's public names, and the public members that its classes define here."""
    own = [
        name
        for name, value in vars(module).items()
        if not name.startswith("_") and getattr(value, "__module__", "") == module.__name__
    ]
    for name in getattr(module, "__all__", own):
        value = getattr(module, name)
        yield f"{module.__name__}.{name}", value
        if not inspect.isclass(value):
            continue
        classes = [each for each in value.__mro__ if each.__module__.startswith(PACKAGES)]
        fields = getattr(value, "__dataclass_fields__", getattr(value, "_fields", ()))
        for member in sorted({member for each in classes for member in vars(each)} - {*fields}):
            if not member.startswith("_"):
                yield f"{module.__name__}.{name}.{member}", getattr(value, member)


def _signature(value: Callable[..., Any]) -> inspect.Signature | None:
    if inspect.isabstract(value):  # cannot be instantiated, like a protocol
        return inspect.signature(lambda *args, **kwargs: None)
    try:
        return inspect.signature(value) if callable(value) else None
    except (TypeError, ValueError):  # made by C or by numba
        return None


def written(name: str, signature: inspect.Signature | None) -> str:
    """Formats a signature without types and defaults: `mcts.run(search, model, *, seed=...)`."""
    if signature is None:
        return name
    parameters = [
        each.replace(
            annotation=each.empty, default=each.empty if each.default is each.empty else ...
        )
        for each in signature.parameters.values()
    ]
    return name + str(inspect.Signature(parameters)).replace("Ellipsis", "...")


if __name__ == "__main__":
    for each in offered().items():
        print(written(*each))
