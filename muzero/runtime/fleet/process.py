"""What comes first in the process of a role that computes with torch."""

import signal

from muzero.config.schema import Config
from muzero.host.garbage import spare_collections
from muzero.runtime.building.devices import configure_torch


def prepare_process(config: Config) -> None:
    """Threads, garbage, and whose signals the process heeds."""
    spare_collections()
    configure_torch(config.runtime.learner_threads)
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the supervisor decides when to end
