"""A MuZero trainer: self-play with batched search, reanalyze, replay, learner, evaluation."""

from typing import TYPE_CHECKING, Any

from muzero.api import Callback, Run, make_env, train
from muzero.host.version import __version__

__all__ = [
    "Callback",
    "Run",
    "__version__",
    "check_network",
    "export_agent",
    "load_agent",
    "make_env",
    "solve",
    "train",
]

if TYPE_CHECKING:
    from muzero.deploy.export import export_agent
    from muzero.evaluation.solve import solve
    from muzero.inference.network_check import check_network
    from muzero.runtime.players import load_agent


def __getattr__(name: str) -> Any:
    # Imported on first use, because PyTorch takes seconds to load.
    if name == "load_agent":
        from muzero.runtime.players import load_agent

        return load_agent
    if name == "export_agent":
        from muzero.deploy.export import export_agent

        return export_agent
    if name == "check_network":
        from muzero.inference.network_check import check_network

        return check_network
    if name == "solve":
        from muzero.evaluation.solve import solve

        return solve
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
