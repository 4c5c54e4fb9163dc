"""HTTP server for the web UI and its API, for a single local user.

It only accepts requests whose `Host` header names this server (which prevents DNS rebinding) and
whose `Origin`, if present, is the page itself. Request bodies are JSON of at most `MAX_BODY` bytes.
"""

import ipaddress
import json
import logging
import re
import socket
import threading
from collections.abc import Mapping
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from socketserver import BaseServer
from typing import Any
from urllib.parse import parse_qsl

from muzero.play.api import Served, api_of, ask
from muzero.play.document import content_security_policy, read_page
from muzero.play.errors import RequestError

logger = logging.getLogger(__name__)

MAX_BODY = 64 * 1024
MAX_REQUESTS = 16
"""Maximum number of concurrent requests."""
IDLE_SECONDS = 30.0
CLOSING_SECONDS = 10.0
_STATUS = {
    "bad_value": 400,
    "bad_json": 400,
    "forbidden": 403,
    "unknown": 404,
    "wrong_method": 405,
    "stale": 409,
    "wrong_turn": 409,
    "game_over": 409,
    "nothing_to_undo": 409,
    "length_required": 411,
    "too_large": 413,
    "wrong_type": 415,
    "illegal_move": 422,
    "internal": 500,
    "busy": 503,
}
_HEADERS = {
    "Cache-Control": "no-store",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Referrer-Policy": "no-referrer",
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
}


class PlayServer(ThreadingHTTPServer):
    """Serves one game or episode. Use the inherited `serve_forever` and `shutdown` to run it.

    Args:
        session: The game to play or the episode to watch.
        host: Address to listen on.
        port: Port to listen on. 0 picks a free one, which is then available as `self.port`.

    Raises:
        ValueError: If the server cannot listen on the address.
    """

    daemon_threads = True
    allow_reuse_address = True

    def __init__(self, session: Served, host: str = "127.0.0.1", port: int = 0) -> None:
        self.session, self.api = session, api_of(session)
        page = read_page(self.api.page, self.api.package)
        self.page, self.policy = page.encode(), content_security_policy(page)
        if ":" in host:
            self.address_family = socket.AF_INET6
        self._open: set[socket.socket] = set()
        self._changed = threading.Condition()
        try:
            super().__init__((host, port), _Handler)
        except (OSError, OverflowError) as error:
            raise ValueError(
                f"host={host} port={port}: cannot listen on this address ({error}); use port=0 to "
                "pick a free port"
            ) from error
        self.host, self.port = host, int(self.server_address[1])

    @property
    def url(self) -> str:
        """URL of the page."""
        name = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "[::1]"}.get(self.host, self.host)
        if ":" in name and not name.startswith("["):
            name = f"[{name}]"
        return f"http://{name}:{self.port}/"

    def is_own_host(self, value: str) -> bool:
        """Return whether a `Host` header is this server's host, an IP address or `localhost`.

        Any other host name is rejected, and a server bound to loopback accepts only loopback
        addresses.
        """
        name, colon, port = value.rpartition(":")
        if not colon or port != str(self.port):
            return False
        name = name.lower().removeprefix("[").removesuffix("]")
        if name in ("localhost", self.host.lower()):
            return True
        try:
            address = ipaddress.ip_address(name)
        except ValueError:
            return False
        return address.is_loopback or not _is_loopback(self.host)

    def process_request(self, request: Any, client_address: Any) -> None:
        """Handle the request in a new thread, or drop it if `MAX_REQUESTS` are in progress."""
        with self._changed:
            is_free = len(self._open) < MAX_REQUESTS
            if is_free:
                self._open.add(request)
        if not is_free:
            self.shutdown_request(request)
            return
        try:
            super().process_request(request, client_address)
        except BaseException:
            self._release(request)
            raise

    def process_request_thread(self, request: Any, client_address: Any) -> None:
        """Handle one request and then release its slot."""
        try:
            super().process_request_thread(request, client_address)
        finally:
            self._release(request)

    def server_close(self) -> None:
        """Cancel searches, close connections and wait for the request threads.

        A thread that is still computing at interpreter exit would abort the process.
        """
        super().server_close()
        self.session.end_searches()
        with self._changed:
            for request in self._open:
                with suppress(OSError):
                    request.shutdown(socket.SHUT_RD)
            self._changed.wait_for(lambda: not self._open, timeout=CLOSING_SECONDS)

    def _release(self, request: socket.socket) -> None:
        with self._changed:
            self._open.discard(request)
            self._changed.notify_all()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Log a broken connection at debug level, since this is routine."""
        logger.debug("a connection from %s broke", client_address, exc_info=True)


class _Handler(BaseHTTPRequestHandler):
    server_version, sys_version = "muzero-play", ""
    protocol_version = "HTTP/1.0"  # one request per connection, so unread data cannot carry over
    timeout = IDLE_SECONDS
    server: BaseServer

    def do_GET(self) -> None:
        """Serve the page or a read-only endpoint."""
        self._handle_request(reads=True)

    def do_POST(self) -> None:
        """Serve an endpoint that changes the game."""
        self._handle_request(reads=False)

    def do_other(self) -> None:
        """Reject any other method."""
        self._reject(RequestError("wrong_method", "only GET and POST are supported"))

    do_PUT = do_DELETE = do_PATCH = do_OPTIONS = do_HEAD = do_other

    def _handle_request(self, *, reads: bool) -> None:
        try:
            self._check_sender()
            path, _, query = self.path.partition("?")
            if reads and path == "/":
                self._send(200, self._play_server.page, "text/html; charset=utf-8")
                return
            name = path.removeprefix("/api/") if path.startswith("/api/") else ""
            api = self._play_server.api
            if name in (api.writes if reads else api.reads):
                raise RequestError(
                    "wrong_method", f"/api/{name} takes {'POST' if reads else 'GET'}"
                )
            if name not in (api.reads if reads else api.writes):
                raise RequestError("unknown", "no such path")
            given = _query(query) if reads else self._body()
            answer = ask(api, self._play_server.session, name, given)
            body = json.dumps(answer, allow_nan=False).encode()
        except RequestError as exc:
            self._reject(exc)
        except Exception:
            logger.exception("%s %s failed", self.command, self.path)
            self._reject(RequestError("internal", "internal server error; see the server's log"))
        else:
            self._send(200, body, "application/json")

    @property
    def _play_server(self) -> PlayServer:
        assert isinstance(self.server, PlayServer)
        return self.server

    def _check_sender(self) -> None:
        hosts = self.headers.get_all("Host") or []
        if len(hosts) != 1 or not self._play_server.is_own_host(hosts[0]):
            raise RequestError("forbidden", "the Host of this request is not this server")
        origin = self.headers.get("Origin")
        if origin is not None and origin != f"http://{hosts[0]}":
            raise RequestError("forbidden", "cross-origin requests are not allowed")
        is_foreign = self.headers.get("Sec-Fetch-Site") in ("cross-site", "same-site")
        # links to the page are allowed
        if is_foreign and (self.command, self.path) != ("GET", "/"):
            raise RequestError("forbidden", "cross-origin requests are not allowed")

    def _body(self) -> Mapping[str, Any]:
        if self.headers.get_content_type() != "application/json":
            raise RequestError("wrong_type", "the body must be application/json")
        length = self.headers.get("Content-Length", "")
        if "Transfer-Encoding" in self.headers or not re.fullmatch(r"[0-9]{1,18}", length):
            raise RequestError("length_required", "a valid Content-Length header is required")
        if int(length) > MAX_BODY:
            raise RequestError("too_large", f"the body must be at most {MAX_BODY} bytes")
        data = self.rfile.read(int(length))
        if len(data) < int(length):
            raise RequestError("bad_json", "the body is shorter than its Content-Length")
        try:
            values = json.loads(data, parse_constant=_no_constant)
        except (ValueError, RecursionError) as error:
            raise RequestError("bad_json", "the body is not JSON") from error
        if not isinstance(values, dict):
            raise RequestError("bad_json", "the body must be a JSON object")
        return values

    def _reject(self, exc: RequestError) -> None:
        error = {"code": exc.code, "message": str(exc)}
        body = json.dumps({"error": error}).encode()
        self._send(_STATUS[exc.code], body, "application/json")

    def _send(self, status: int, body: bytes, content_type: str) -> None:
        self.send_response(status)
        for name, value in _HEADERS.items():
            self.send_header(name, value)
        self.send_header("Content-Security-Policy", self._play_server.policy)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        if status == 405:
            self.send_header("Allow", "GET, POST")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def send_error(self, code: int, message: str | None = None, explain: str | None = None) -> None:
        """Report protocol errors from the base class as JSON, without echoing the request."""
        if not hasattr(self, "headers"):
            self.command = self.command or "GET"
        error = {"code": "bad_request", "message": "malformed request"}
        self._send(code, json.dumps({"error": error}).encode(), "application/json")

    def log_message(self, format: str, *args: Any) -> None:
        """Log requests at debug level."""
        logger.debug(format, *args)


def _query(query: str) -> dict[str, Any]:
    """Parse a query string, converting integer values to `int`."""
    try:
        pairs = parse_qsl(
            query, keep_blank_values=True, strict_parsing=bool(query), max_num_fields=8
        )
    except ValueError as error:
        raise RequestError("bad_value", "malformed query string") from error
    return {
        name: int(value) if re.fullmatch(r"-?[0-9]{1,15}", value) else value
        for name, value in pairs
    }


def _no_constant(name: str) -> None:
    raise ValueError(f"{name} is not JSON")


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host.lower() == "localhost"
