"""Token authentication for Ray, without which anyone who reaches a cluster can run code on it."""

import logging
import os
import secrets
from pathlib import Path

import ray

logger = logging.getLogger(__name__)

ADVICE = (
    "A cluster with authentication needs its token in RAY_AUTH_TOKEN or ~/.ray/auth_token. "
    "To join a cluster without authentication, set RAY_AUTH_MODE=disabled."
)


def configure_authentication(*, is_local: bool) -> None:
    """Turns token authentication on unless `RAY_AUTH_MODE` disables it. Call it before `ray.init`.

    Ray's own default depends on its version and on how the address is given.

    Args:
        is_local: Whether Ray is started for this run, with a token that is kept in memory only.
            Otherwise a cluster is joined with the user's token, if there is one.
    """
    environment = os.environ
    has_named_token = any(map(environment.get, ("RAY_AUTH_TOKEN", "RAY_AUTH_TOKEN_PATH")))
    if is_local and not has_named_token:
        environment["RAY_AUTH_TOKEN"] = secrets.token_hex(32)
    has_token = is_local or has_named_token or (Path.home() / ".ray" / "auth_token").is_file()
    if has_token and not environment.get("RAY_AUTH_MODE"):
        environment["RAY_AUTH_MODE"] = "token"
        ray._config.initialize("")  # Ray read its variables when it was imported
    if environment.get("RAY_AUTH_MODE", "").lower() != "token":
        logger.warning(
            "Ray is used without authentication (%s): anyone who reaches its ports can run "
            "code on the cluster",
            f"RAY_AUTH_MODE={environment['RAY_AUTH_MODE']}" if has_token else "no token was found",
        )
