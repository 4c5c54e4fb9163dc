"""Reanalyze: refreshes stored targets by searching with newer weights (MuZero, appendix H)."""

from muzero.replay.reanalysis import Lease, ReanalyzeWorker, Refreshed
from reanalyze.refresh import Refresher
from reanalyze.sampled import SampleRefresher
from reanalyze.schedule import Schedule

__all__ = ["Lease", "ReanalyzeWorker", "Refreshed", "Refresher", "SampleRefresher", "Schedule"]
