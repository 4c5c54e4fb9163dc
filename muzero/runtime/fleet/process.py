"""Sets up the process of a fleet role that computes with torch."""

import atexit
import signal

from muzero.config.schema import Config
from muzero.host.garbage import spare_collections
from muzero.runtime.assembly.devices import configure_torch

EXIT_SECONDS = 60
"""A process that has not ended this long after it began to exit is terminated by SIGALRM."""


def prepare_process(config: Config) -> None:
    """Configures threads, garbage collection and signals."""
    spare_collections()
    configure_torch(config.runtime.learner_threads)
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the supervisor decides when to stop
    # After its driver was killed, a Ray worker can hang forever in native destructors.
    atexit.register(signal.alarm, EXIT_SECONDS)
