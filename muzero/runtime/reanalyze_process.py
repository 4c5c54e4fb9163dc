"""The process that searches a local run's sampled batches concurrently with the learner."""

import logging
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

from muzero.config.schema import Config
from muzero.runtime.assembly.components import Builder
from muzero.runtime.child import Child, ChildDied
from muzero.weights import Arrays, to_tensors
from reanalyze import Refreshed
from reanalyze.batches import SearchRequest, search_request

logger = logging.getLogger(__name__)

MAX_ATTEMPTS = 3
"""The run ends if this many processes in a row die on the same request."""


class ReanalyzeProcess:
    """Answers search requests in order, in a child process that is restarted if it dies.

    A repeated request uses the same weights, so a restart does not change the run's result.

    Args:
        target_weights: Returns a copy of the target network's current weights.
    """

    def __init__(self, config: Config, target_weights: Callable[[], Arrays]) -> None:
        self._config, self._target_weights = config, target_weights
        self._newest: tuple[int, Arrays] | None = None
        self._loaded: int | None = None  # version in the child
        self._is_closed = False
        self.child = self._start()
        # The pipe carries one request at a time, so a thread holds the others.
        self._sender = ThreadPoolExecutor(1, thread_name_prefix="reanalyze")

    def submit(self, request: SearchRequest, version: int) -> Future[Refreshed | None]:
        """Starts a search with the current target network, whose version is `version`."""
        if self._newest is None or self._newest[0] != version:
            self._newest = version, self._target_weights()
        return self._sender.submit(self._search, request, *self._newest)

    def restart(self) -> None:
        """Finishes the submitted requests, then starts a process with the current config."""
        self._sender.submit(lambda: self.child.close()).result()
        self.child, self._loaded = self._start(), None

    def close(self) -> None:
        """Stops the process and cancels the remaining requests."""
        self._is_closed = True
        self._sender.shutdown(cancel_futures=True)
        self.child.close(at_once=True)

    def _start(self) -> Child:
        advice = "if it ran out of memory, lower reanalyze.batch_size and resume the run"
        return Child(__name__, self._config, who="reanalyze", advice=advice)

    def _search(self, request: SearchRequest, version: int, weights: Arrays) -> Refreshed | None:
        if len(request) == 0:
            return None
        attempt = 1
        while True:
            try:
                self.child.get_ready()
                self.child.send(
                    "search", request, version, None if version == self._loaded else weights
                )
                while not self.child.wait(0.1):
                    if self._is_closed:
                        return None
                result: Refreshed | None = self.child.receive()
            except ChildDied as error:
                if attempt == MAX_ATTEMPTS or self._is_closed:
                    raise
                logger.warning("Restarting the reanalyze process: %s", error.reason)
                self.child, self._loaded, attempt = self._start(), None, attempt + 1
            else:
                self._loaded = version
                return result


class _Service:
    def __init__(self, config: Config) -> None:
        refresher = Builder.of(config).refresher()
        assert refresher is not None
        self._refresher, self._chunk_size = refresher, config.reanalyze.batch_size

    def search(
        self, request: SearchRequest, version: int, weights: Arrays | None
    ) -> Refreshed | None:
        if weights is not None:
            self._refresher.model.load(to_tensors(weights), version)
        return search_request(request, self._refresher.refresh, self._chunk_size)


def service(config: Config) -> _Service:
    """Creates the object that serves requests in the child process; see `Child`."""
    return _Service(config)
