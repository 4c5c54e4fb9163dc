"""Provides a search worker's models: its own network, or clients of inference servers."""

import logging
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy.typing as npt
from torch import Tensor

from mcts.base import FloatArray, ModelOutput, RootOutput, Selection
from mcts.pipeline import split_rows
from muzero.config.schema import Config
from muzero.inference import RemoteModel, ServerLost
from muzero.inference.base import NodeArray
from muzero.inference.local import LocalModel
from muzero.network.changes.scalar import trust_of
from muzero.runtime.assembly.components import Builder
from muzero.runtime.fleet.messages import ServerAddress
from muzero.weights import to_tensors

logger = logging.getLogger(__name__)

GROUPS = 2
"""Environment groups per worker with central inference: one steps while the other waits."""
_RETRY_SECONDS = 0.25


class OwnModels:
    """Local inference, in which every worker runs the network itself (as in IMPALA)."""

    @property
    def is_substituted(self) -> bool:
        """Whether the worker's own network currently stands in for a lost server."""
        return False

    def groups(self, builder: Builder) -> list[tuple[int, Any]]:
        """Returns the size and the model of each environment group; None is the default model."""
        return [(builder.config.selfplay.num_games, None)]

    def refreshing(self, builder: Builder) -> Any:
        """Returns the model for reanalyze; None is the default model."""
        return None

    def takes_weights(self, model: Any) -> bool:
        """Whether the worker loads new weights into this model itself."""
        return True

    def prepare(
        self,
        version: int,
        weights: Mapping[str, npt.NDArray[Any]],
        servers: Sequence[ServerAddress],
    ) -> None:
        """Starts a lease with the latest weights and the running inference servers."""

    def lost(self, model: Any) -> None:
        """Handles the loss of the model's server, before the search is restarted."""
        raise AssertionError("there is no server to lose")

    def close(self) -> None:
        """Disconnects from the servers."""


class SwitchedModel:
    """A model that uses a server, or the worker's own network while there is none.

    Stateless requests (`roots`, `predict`) are repeated if the server is lost. Within a tree,
    `ServerLost` is raised instead: the latent states were on the server, so the search must
    restart.

    Args:
        own: The worker's own network, with the same capacity.
        wait: Blocks until there is a server again; None continues with `own`.
    """

    def __init__(self, own: LocalModel, wait: Callable[["SwitchedModel"], None] | None) -> None:
        self._wait, self.own = wait, own
        """The worker's own network."""
        self.remote: RemoteModel | None = None
        self.spec, self.batch_size = own.spec, own.batch_size
        self.num_nodes, self.discount = own.num_nodes, own.discount
        self.trust = own.trust
        """That of the latest weights that the worker has seen."""

    @property
    def version(self) -> int:
        """Version of the weights that served the latest `roots` call."""
        return self.own.version if self.remote is None else self.remote.version

    def load(self, state: Mapping[str, Tensor], version: int) -> None:
        """Loads weights into the worker's own network."""
        self.own.load(state, version)

    def switch(self, remote: RemoteModel | None) -> None:
        """Switches to a server, or to the worker's own network if `remote` is None."""
        if self.remote is not None:
            self.remote.close()
        self.remote = remote

    def roots(self, observation: npt.NDArray[Any]) -> RootOutput:
        """Encodes observations as the roots of new trees."""
        return self._retry(lambda model: model.roots(observation))

    def predict(self, observation: npt.NDArray[Any]) -> RootOutput:
        """Returns the policy and the value of observations."""
        return self._retry(lambda model: model.predict(observation))

    def values(self, observation: npt.NDArray[Any]) -> FloatArray:
        """Returns the values of observations."""
        return self.predict(observation).value

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Expands the selected edges. Raises `ServerLost`."""
        return (self.remote or self.own).recurrent(selection)

    def read_nodes(self, rows: NodeArray, nodes: NodeArray) -> npt.NDArray[Any]:
        """Returns the latents of nodes. Raises `ServerLost`."""
        return (self.remote or self.own).read_nodes(rows, nodes)

    def write_nodes(self, rows: NodeArray, nodes: NodeArray, latents: npt.NDArray[Any]) -> None:
        """Replaces the latents of nodes. Raises `ServerLost`."""
        (self.remote or self.own).write_nodes(rows, nodes, latents)

    def forget_server(self) -> None:
        """Drops the lost server, then uses the worker's own network or waits for another server."""
        self.switch(None)
        if self._wait is not None:
            self._wait(self)

    def _retry(self, ask: Callable[[Any], Any]) -> Any:
        while True:
            try:
                return ask(self.remote or self.own)
            except ServerLost as error:
                logger.warning("an inference server is lost: %s", error)
                self.forget_server()


class CentralModels(OwnModels):
    """Central inference (as in SEED RL). A worker alternates between two environment groups.

    Args:
        index: The worker's index, which determines its server.
        connect: Returns a client of a server, or raises `ServerLost`.
        find: Returns the running servers.
        waits: Whether to wait for a lost server's replacement instead of running the network here.
    """

    def __init__(
        self,
        config: Config,
        index: int,
        connect: Callable[[ServerAddress, str], RemoteModel],
        find: Callable[[], Sequence[ServerAddress]],
        *,
        waits: bool,
        deadline_seconds: float,
    ) -> None:
        self._config, self._index = config, index
        self._connect, self._find = connect, find
        self._waits, self._deadline_seconds = waits, deadline_seconds
        self._models: dict[str, SwitchedModel] = {}
        self._server: ServerAddress | None = None
        self._weights: tuple[int, Mapping[str, npt.NDArray[Any]]] | None = None

    @property
    def is_substituted(self) -> bool:
        """Whether the worker's own network currently stands in for a lost server."""
        return any(model.remote is None for model in self._models.values())

    def groups(self, builder: Builder) -> list[tuple[int, Any]]:
        """Returns the size and the model of both environment groups."""
        num_games = builder.config.selfplay.num_games
        simulations = (
            builder.config.selfplay.num_simulations or builder.config.search.num_simulations
        )
        first = split_rows(num_games)
        halves = (first, num_games - first)
        return [
            (number, self._add(f"games {half}", builder.network_model(number, simulations + 1)))
            for half, number in enumerate(halves)
        ]

    def refreshing(self, builder: Builder) -> Any:
        """Returns the model for reanalyze; None is the default, local model."""
        config = builder.config
        if not config.reanalyze.takes_leases:  # servers do not hold the target network
            return None
        simulations = config.reanalyze.num_simulations or config.search.num_simulations
        own = builder.network_model(config.reanalyze.batch_size, simulations + 1)
        return self._add("reanalyze", own)

    def takes_weights(self, model: Any) -> bool:
        """Returns whether the model is local. The servers load their own weights."""
        return isinstance(model, LocalModel)

    def prepare(
        self,
        version: int,
        weights: Mapping[str, npt.NDArray[Any]],
        servers: Sequence[ServerAddress],
    ) -> None:
        """Connects to this worker's server if that has changed."""
        self._weights = version, weights
        server, known = self._choose(servers), self._server
        if server is not None and (
            known is None
            or (known.index, known.incarnation) != (server.index, server.incarnation)
            or self.is_substituted
        ):
            self._attach(server)
        for model in self._models.values():
            if model.trust is not None:
                model.trust = trust_of(weights)
            if model.remote is None:
                self._load_own(model)

    def lost(self, model: Any) -> None:
        """Drops the model's lost server."""
        model.forget_server()

    def close(self) -> None:
        """Disconnects from the servers."""
        for model in self._models.values():
            model.switch(None)

    def _add(self, name: str, own: LocalModel) -> SwitchedModel:
        model = SwitchedModel(own, self._await_server if self._waits else self._load_own)
        self._models[name] = model
        return model

    def _choose(self, servers: Sequence[ServerAddress]) -> ServerAddress | None:
        return servers[self._index % len(servers)] if servers else None

    def _attach(self, server: ServerAddress) -> None:
        self._server = server
        for name, model in self._models.items():
            try:
                model.switch(self._connect(server, name))
            except ServerLost as error:
                logger.warning("inference server %d: %s", server.index, error)
                model.forget_server()

    def _load_own(self, model: SwitchedModel) -> None:
        """Loads the latest weights into the worker's own network, which is about to be used."""
        assert self._weights is not None
        version, weights = self._weights
        if model.own.version != version:
            model.load(to_tensors(weights), version)

    def _await_server(self, model: SwitchedModel) -> None:
        name = next(name for name, other in self._models.items() if other is model)
        deadline = time.monotonic() + self._deadline_seconds
        while time.monotonic() < deadline:
            server = self._choose(self._find())
            if server is not None:
                try:
                    model.switch(self._connect(server, name))
                    self._server = server
                    return
                except ServerLost:
                    pass
            time.sleep(_RETRY_SECONDS)
        raise ServerLost(
            f"no inference server for {self._deadline_seconds:g} s (runtime.on_lost_server=wait)"
        )
