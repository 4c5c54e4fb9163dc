"""Reanalyze: refreshes stored targets by searching with newer weights (MuZero, appendix H)."""

from typing import TYPE_CHECKING, Any

from reanalyze.leases import Lease, ReanalyzeWorker, Refreshed
from reanalyze.sampled import SampleRefresher
from reanalyze.schedule import Schedule

__all__ = ["Lease", "ReanalyzeWorker", "Refreshed", "Refresher", "SampleRefresher", "Schedule"]

if TYPE_CHECKING:
    from reanalyze.refresh import Refresher


def __getattr__(name: str) -> Any:
    # Loaded on first use: replay shards import this package, and must not load torch.
    if name == "Refresher":
        from reanalyze.refresh import Refresher

        return Refresher
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
