"""Token authentication for Ray, without which anyone who reaches a cluster can run code on it."""

import logging
import os
import secrets
from contextlib import ExitStack
from pathlib import Path

import ray
from ray._raylet import AuthenticationTokenLoader  # type: ignore[attr-defined]

from muzero.runtime.fleet.private_start import environment

logger = logging.getLogger(__name__)

ADVICE = (
    "A cluster with authentication needs its token in RAY_AUTH_TOKEN or ~/.ray/auth_token. "
    "To join a cluster without authentication, set RAY_AUTH_MODE=disabled."
)
_changes = ExitStack()  # global, like the variables that it restores


def configure_authentication(*, is_local: bool) -> None:
    """Turns token authentication on unless `RAY_AUTH_MODE` disables it. Call it before `ray.init`.

    Ray's own default depends on its version and on how the address is given. The changes last until
    `restore_authentication` or the next call.

    Args:
        is_local: Whether Ray is started for this run, with a token that is kept in memory only.
            Otherwise a cluster is joined with the user's token, if there is one.
    """
    _changes.close()
    has_named_token = any(map(os.environ.get, ("RAY_AUTH_TOKEN", "RAY_AUTH_TOKEN_PATH")))
    if is_local and not has_named_token:
        _changes.enter_context(environment({"RAY_AUTH_TOKEN": secrets.token_hex(32)}))
    has_token = is_local or has_named_token or (Path.home() / ".ray" / "auth_token").is_file()
    if has_token and not os.environ.get("RAY_AUTH_MODE"):
        _changes.enter_context(environment({"RAY_AUTH_MODE": "token"}))
    _reload()
    if os.environ.get("RAY_AUTH_MODE", "").lower() != "token":
        logger.warning(
            "Ray is used without authentication (%s): anyone who reaches its ports can run "
            "code on the cluster",
            f"RAY_AUTH_MODE={os.environ['RAY_AUTH_MODE']}" if has_token else "no token was found",
        )


def restore_authentication() -> None:
    """Undoes `configure_authentication`. Call it after `ray.shutdown`.

    Ray prefers a token in the environment to the user's token file, so one that is left there
    would be sent to the next cluster.
    """
    _changes.close()
    _reload()


def _reload() -> None:
    """Makes Ray read the mode and the token again, both of which it caches."""
    ray._config.initialize("")
    AuthenticationTokenLoader.instance().reset_cache()
