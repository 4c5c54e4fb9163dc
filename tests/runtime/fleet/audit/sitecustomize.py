"""Blocks and records lookups of and connections to other hosts.

Every Python process with this directory on its path runs it at startup. Records are appended to
the file that `CONTACT_LOG` names.
"""

import ipaddress
import json
import logging
import os
import socket
import sys

_LOG = os.environ["CONTACT_LOG"]
_LOOKUPS = {"socket.getaddrinfo", "socket.gethostbyname", "socket.gethostbyaddr"}
_SENDS = {"socket.connect", "socket.sendto", "socket.sendmsg"}
_OWN_NAMES = {None, "", "localhost", socket.gethostname()}
_MADE_UP = "self-test.invalid"


def _record(**fields: object) -> None:
    with open(_LOG, "a") as log:
        log.write(json.dumps({"process": " ".join(sys.orig_argv[:4]), **fields}) + "\n")


def _is_this_host(host: str | None) -> bool:
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return host in _OWN_NAMES
    return address.is_loopback or address.is_unspecified


def _audit(event: str, arguments: tuple) -> None:
    if event in _LOOKUPS:
        host = arguments[0]
    elif event == "socket.getnameinfo":
        host = arguments[0][0]
    elif event in _SENDS and isinstance(arguments[1], tuple):  # not a Unix socket
        host = arguments[1][0]
    else:
        return
    host = host.decode() if isinstance(host, bytes) else host
    if not _is_this_host(host):
        if host != _MADE_UP:
            _record(blocked=f"{event} {host}")
        raise PermissionError(f"{event} {host} is blocked")


def _blocks(event: str, *arguments: object) -> bool:
    """Raises only the audit event, without the operation that it announces."""
    try:
        sys.audit(event, *arguments)
    except PermissionError:
        return True
    return False


# Ray logs the outcome of its usage report only at this level.
logging.getLogger("ray.dashboard.modules.usage_stats").setLevel(logging.DEBUG)
sys.addaudithook(_audit)
_record(
    is_guarded=_blocks("socket.getaddrinfo", _MADE_UP, 80, 0, 0, 0)
    and _blocks("socket.connect", None, (_MADE_UP, 80))
)
