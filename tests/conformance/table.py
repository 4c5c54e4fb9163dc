"""The adapters, the algorithms, and the outcome of each pair that is not supported."""

import re
from typing import NamedTuple

from tests.conformance import libraries

_MODULE = libraries.__name__
# Detecting chance and the order of turns would take most of the time.
_GYM = "env.id=Stones env.num_players={players} env.stochastic=false env.turn_order=alternating"


class Adapter(NamedTuple):
    classes: tuple[str, ...]
    """The classes of `muzero.envs` that it covers."""
    command: str
    """The settings that select the task, in which `{players}` is its number of players."""
    arguments: str = "env.kwargs"
    """The setting that takes the task's arguments."""


def _factory(name):
    return f"env=gym {_GYM} env.factory={_MODULE}:{name}"


ADAPTERS = {
    "gymnasium": Adapter(("GymEnv",), _factory("Single")),
    "vector": Adapter(("SimulatedEnv",), _factory("vector")),
    "envpool": Adapter(("Pool",), f"env=envpool {_GYM}"),
    "aec": Adapter(("AECAdapter", "AECSeats"), _factory("InTurn")),
    "parallel": Adapter(("ParallelSeats",), _factory("AtOnce")),
    "open_spiel": Adapter(
        ("OpenSpielEnv", "OpenSpielSeats"),
        f"env=open_spiel env.game='{_MODULE}:conformance_stones'",
        "env.parameters",
    ),
}
OTHER_CLASSES = {
    **dict.fromkeys(("Tour", "Knapsack", "Jobs"), "it is an example problem, not an adapter"),
    **dict.fromkeys(
        ("AtariEnv", "AtariScreens"),
        "it runs only the ROMs of ale-py, so it cannot present the task",
    ),
    "TrackedEnv": "it only converts the screens of another adapter",
    "SeatBatch": "it only batches the games of the adapters with seats",
    **dict.fromkeys(
        ("AtariGame", "FirstOfBatch", "GameEnv", "SeatEnv"),
        "it presents an adapted environment to users, and nothing trains on it",
    ),
}
"""The adapters that have no row, and why."""

ALGORITHMS = (
    ("action_values", 1),
    ("action_values", 2),
    ("latent", 1),
    ("latent", 2),
    ("muzero", 1),
    ("muzero", 2),
    ("seats", 1),
    ("seats", 2),
)
"""Each algorithm, with a number of players."""


class Cell(NamedTuple):
    adapter: str
    algorithm: str
    players: int

    def __str__(self):
        return f"{self.adapter}-{self.algorithm}-{self.players}"


class Exemption(NamedTuple):
    cells: str
    """A regex for the names `adapter-algorithm-players`, or `adapter-algorithm-players-quirk`."""
    message: str
    """The reason. For an error or a warning it is a regex, whose group is the advised setting."""


REJECTED = (
    # No algorithm trains these tasks, so the advice only leads to one of the next two errors.
    Exemption("(vector|envpool)-seats-2", "needs an OpenSpiel game or a PettingZoo environment"),
    Exemption("envpool-.*-2", "the task has several players; for board games, use env=open_spiel"),
    Exemption("vector-.*-2", "not supported with Stones, a batched simulator; use a single env"),
    Exemption(
        "(gymnasium|vector|envpool)-seats-.",
        r"needs an OpenSpiel game or a PettingZoo environment.*; (remove \S+)",
    ),
    Exemption("parallel-(?!seats).*", r"move simultaneously, which needs (\S+)"),
    Exemption("aec-(?!seats).*-1", r"has 1 player, which needs (\S+)"),
    Exemption(".*-action_values-2", r"needs one player.*; use (\S+)"),
    Exemption("open_spiel-muzero-1", r"needs two players, a grid, a table or sprites.*; use (\S+)"),
)
"""The cells whose runs cannot start. The first row that matches applies."""

WARNED = (
    Exemption(
        "open_spiel-latent-.-mixed_observations",
        "far from the order of 1.*OpenSpiel's tensors are not rescaled",
    ),
)
"""The quirks that fail after a warning at the start."""
IMPOSSIBLE = (Exemption("open_spiel-.*-own_limit", "an OpenSpiel game cannot truncate itself"),)
"""The quirks that cannot occur."""


def exemption(rows, name):
    """Returns the first of `rows` that matches a name, or None."""
    return next((row for row in rows if re.fullmatch(row.cells, str(name))), None)


CELLS = [Cell(adapter, *algorithm) for adapter in ADAPTERS for algorithm in ALGORITHMS]
SUPPORTED = [cell for cell in CELLS if not exemption(REJECTED, cell)]
