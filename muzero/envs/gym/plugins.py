"""Registration of environments whose package declares a `gymnasium.envs` entry point.

Gymnasium stopped loading these entry points in version 1.0, so packages that rely on them, such
as MinAtar, register nothing when they are imported.
"""

import warnings
from importlib.metadata import entry_points

import gymnasium

from muzero.host.extras import install_extra

_EXTRAS = {"MinAtar": "minatar"}
"""Namespace of environment ids -> the extra that installs them."""


def register_plugin(environment_id: str) -> None:
    """Registers the namespace of an id such as `MinAtar/Breakout-v1`, unless it is known already.

    Raises:
        ValueError: The namespace belongs to an extra that is not installed.
    """
    namespace, separator, _ = environment_id.rpartition(":")[2].partition("/")
    if not separator or any(spec.namespace == namespace for spec in gymnasium.registry.values()):
        return
    plugins = entry_points(group="gymnasium.envs", name=namespace)
    if not plugins and namespace in _EXTRAS:
        raise ValueError(
            f"env.id={environment_id} needs a package that is missing: "
            f"{install_extra(_EXTRAS[namespace])}"
        )
    for plugin in plugins:
        # Older Gymnasium versions added the entry point's name to ids that lack a namespace.
        with gymnasium.envs.registration.namespace(namespace), warnings.catch_warnings():
            warnings.filterwarnings("ignore", message=".*Custom namespace")
            loaded = plugin.load()
            if callable(loaded):
                loaded()
