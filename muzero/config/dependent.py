"""Completes the config files whose content depends on the kind of environment or network.

- `network.size` stands for different settings in each backbone.
- A network preset's transition replaces that of an environment preset.
- A recipe's settings for its own task do not apply to another game or adapter.

Hydra reads all files of a composition, from the last to the first, before it merges any. The files
that depend on a kind are therefore read before the file that selects its schema, and are completed
in place when that file is read.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass, field, fields
from typing import Any

from omegaconf import DictConfig, OmegaConf

from muzero.config.networks import SIZES
from muzero.config.schema import ENVS

SUPPORTS = (
    "value_support_max",
    "value_support_size",
    "reward_support_max",
    "reward_support_size",
    "support_transform",
)
"""The settings of `network` that describe the scale of a task's rewards."""
_IDENTITY = ("id", "game", "name", "kwargs", "parameters")
"""The settings of `env` that say which game is played."""

SCHEMA = re.compile(r"/schema/(env|network)/(\w+)")
"""An entry of a defaults list that selects the kind of a section."""


@dataclass
class PendingFiles:
    """The files that Hydra has read so far, and that wait for a kind."""

    sized: list[DictConfig] = field(default_factory=list)
    """`network` sections that name a size."""
    of_envs: list[DictConfig] = field(default_factory=list)
    """`network` sections of environment presets."""
    recipes: list[DictConfig] = field(default_factory=list)
    own_env: str | None = None
    """The file of the environment that the recipe selects."""
    keeps_own_env: bool = False
    names_game: bool = False
    """Whether the chosen environment is a preset for one game, instead of only an adapter."""

    def read(self, name: str, settings: DictConfig) -> None:
        """Notes a file such as `env/gym`, and completes earlier ones if it selects a schema.

        Raises:
            ValueError: The file names a size that does not exist.
        """
        defaults = _plain(settings).get("defaults") or []
        is_preset = name.startswith("network/") and "network" not in _plain(settings)
        network = settings if is_preset else _section(settings, "network")
        if (size := _plain(network).get("size")) is not None:
            if size not in SIZES:
                raise ValueError(f"network.size is {size!r}; it must be one of {', '.join(SIZES)}")
            self.sized.append(network)
        if name.startswith("experiment/"):
            self.recipes.append(settings)
            for entry in defaults:
                if isinstance(entry, dict) and "override /env" in entry:
                    self.own_env = self.own_env or f"env/{entry['override /env']}"
        self.keeps_own_env |= name == self.own_env and not self.names_game
        if is_preset and "transition" in _plain(network):
            for each in self.of_envs:
                _remove(each, ["transition"])
        if name.startswith("env/"):
            self.of_envs.append(network)
            self.names_game |= (
                not _plain(_section(settings, "env")).keys().isdisjoint(("id", "game"))
            )
        for found in filter(None, (SCHEMA.match(str(entry)) for entry in defaults)):
            if found[1] == "network":
                self._add_widths(found[2])
                self.sized, self.of_envs = [], []
            else:
                if self.own_env and not self.keeps_own_env:
                    self._drop_foreign_task(found[2])
                self.recipes, self.own_env = [], None
                self.keeps_own_env = self.names_game = False

    def _add_widths(self, backbone: str) -> None:
        for network in self.sized:
            for name, width in SIZES[network.size].get(backbone, {}).items():
                if name not in _plain(network):
                    network[name] = width

    def _drop_foreign_task(self, adapter: str) -> None:
        """Removes the recipe's game, and all of its task if that has another adapter's settings."""
        known = {kind: {each.name for each in fields(schema)} for kind, schema in ENVS.items()}
        foreign = set().union(*known.values()) - known.get(adapter, set())
        sections = [(_section(each, "env"), _section(each, "network")) for each in self.recipes]
        is_foreign = any(foreign & _plain(env).keys() for env, _ in sections)
        for env, network in sections:
            if is_foreign:
                # Encoders of motion or memory need their frames.
                _remove(env, _plain(env).keys() - {"num_stacked_frames"})
                _remove(network, SUPPORTS)
            elif self.names_game:
                _remove(env, _IDENTITY)


def _remove(section: DictConfig, names: Iterable[str]) -> None:
    for name in _plain(section).keys() & names:
        del section[name]


def _plain(settings: DictConfig) -> dict[str, Any]:
    """Converts settings to a dict, without resolving interpolations."""
    plain: Any = OmegaConf.to_container(settings, resolve=False)
    return dict(plain)


def _section(settings: DictConfig, name: str) -> DictConfig:
    """Returns a section of a file; an empty one if the file has none."""
    section = dict(settings.items_ex(resolve=False)).get(name)
    return section if isinstance(section, DictConfig) else DictConfig({})
