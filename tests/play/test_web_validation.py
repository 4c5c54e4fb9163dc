"""Malformed and cross-origin requests are rejected with a clear error and no traceback."""

import json
import socket

import pytest

from muzero.play.web import MAX_BODY, PlayServer
from tests.play.games import TIC_TAC_TOE, make_session
from tests.play.served import Client, serving


@pytest.mark.parametrize(
    "path",
    [
        "/x",
        "/api",
        "/api/",
        "/api/x",
        "http://[/",
        "/../../etc/passwd",
        "/page/index.html",
        "/api/state/",
    ],
)
def test_unknown_paths_return_404(client, path):
    assert client.rejected("GET", path) == (404, "unknown")


@pytest.mark.parametrize(
    "query",
    ["ply=x", "ply=1.0", "ply=", "ply", "ply=0&a=1", "&".join(["a=1"] * 9), "ply=" + "9" * 300],
)
def test_malformed_queries_return_400(client, query):
    assert client.rejected("GET", f"/api/state?{query}") == (400, "bad_value")


@pytest.mark.parametrize("query", ["", "version=0", "version=0&ply=0&node=x"])
def test_tree_request_requires_its_fields(client, query):
    assert client.rejected("GET", f"/api/tree?{query}")[0] in (400, 409)


def test_tree_of_unsearched_position_returns_404(client):
    version = client.server.session.version
    path = f"/api/tree?version={version}&ply=0&node=0"
    assert client.rejected("GET", path) == (404, "unknown")


@pytest.mark.parametrize(
    "body",
    [b"", b"{", b"[1]", b"4", b"null", b'"x"', b"\xff\xfe", b'{"version": NaN}', b"[" * 30_000],
    ids=["empty", "open", "list", "number", "null", "string", "bytes", "nan", "deep"],
)
def test_bodies_that_are_not_a_json_object(client, body):
    assert client.rejected("POST", "/api/move", body) == (400, "bad_json")


def test_oversized_body_is_rejected_without_reading_it(client):
    assert client.rejected("POST", "/api/move", b"", Content_Length=str(MAX_BODY + 1)) == (
        413,
        "too_large",
    )
    assert client.rejected("POST", "/api/move", b"", Content_Length="9" * 18) == (413, "too_large")


@pytest.mark.parametrize("length", [None, "-1", "x", "1e3", "9" * 30, "٣"])
def test_valid_content_length_is_required(client, length):
    raw = None if length is None else length.encode("utf-8").decode("latin-1")
    assert client.rejected("POST", "/api/move", None, Content_Length=raw) == (
        411,
        "length_required",
    )


def test_chunked_encoding_is_rejected(client):
    answer = client.rejected("POST", "/api/move", b"", Transfer_Encoding="chunked")
    assert answer == (411, "length_required")


@pytest.mark.parametrize("kind", ["text/plain", "application/x-www-form-urlencoded", None])
def test_non_json_content_types_are_rejected(client, kind):
    """Other sites can send these content types without a CORS preflight, unlike JSON."""
    body = {"version": client.server.session.version, "action": 4}
    assert client.rejected("POST", "/api/move", body, Content_Type=kind) == (415, "wrong_type")


@pytest.mark.parametrize("method", ["PUT", "DELETE", "PATCH", "OPTIONS"])
def test_other_methods_return_405(client, method):
    status, headers, answer = client.request(method, "/api/state")
    assert (status, answer["error"]["code"]) == (405, "wrong_method")
    assert headers["Allow"] == "GET, POST"


def test_wrong_method_for_endpoint_returns_405(client):
    assert client.rejected("POST", "/api/state", {}) == (405, "wrong_method")
    assert client.rejected("GET", "/api/undo") == (405, "wrong_method")


@pytest.mark.parametrize(
    "host",
    ["evil.example", "evil.example:{port}", "127.0.0.1", "127.0.0.1:1",
     "localhost.evil.example:{port}", "10.0.0.7:{port}", "", None],
)  # fmt: skip
def test_foreign_host_headers_are_rejected(client, host):
    """Guards against DNS rebinding, where evil.example resolves to this machine."""
    port = client.server.port
    given = None if host is None else host.format(port=port)
    for path in ("/", "/api/state"):
        assert client.rejected("GET", path, Host=given) == (403, "forbidden")


@pytest.mark.parametrize(
    "host", ["localhost:{port}", "LOCALHOST:{port}", "127.0.0.1:{port}", "[::1]:{port}"]
)
def test_loopback_host_headers_are_accepted(client, host):
    assert client.request("GET", "/api/state", Host=host.format(port=client.server.port))[0] == 200


@pytest.mark.parametrize(
    "origin",
    [
        "http://evil.example",
        "null",
        "https://127.0.0.1:{port}",
        "http://127.0.0.1",
        "http://localhost:{port}",
    ],
)
def test_cross_origin_requests_are_rejected(client, origin):
    body = {"version": client.server.session.version, "action": 4}
    given = origin.format(port=client.server.port)
    assert client.rejected("POST", "/api/move", body, Origin=given) == (403, "forbidden")
    assert client.rejected("GET", "/api/state", Origin=given) == (403, "forbidden")


def test_same_origin_post_is_accepted(client):
    body = {"version": client.server.session.version, "action": 4}
    own = f"http://127.0.0.1:{client.server.port}"
    status, headers, _ = client.request(
        "POST", "/api/move", body, Origin=own, Sec_Fetch_Site="same-origin"
    )
    assert status == 200
    assert "Access-Control-Allow-Origin" not in headers


def test_cross_site_fetch_is_rejected_except_for_the_page(client):
    assert client.rejected("GET", "/api/state", Sec_Fetch_Site="cross-site") == (403, "forbidden")
    assert client.request("GET", "/", Sec_Fetch_Site="cross-site")[0] == 200  # a link


def test_every_response_has_security_headers(client):
    for path in ("/", "/api/state", "/nothing"):
        _, headers, _ = client.request("GET", path)
        assert headers["Content-Security-Policy"].startswith(
            "default-src 'none'; script-src 'sha256-"
        )
        assert "unsafe" not in headers["Content-Security-Policy"]
        assert headers["X-Content-Type-Options"] == "nosniff"
        assert headers["Cache-Control"] == "no-store"
        assert "Python" not in headers["Server"]


def raw_answer(server, data):
    with socket.create_connection(("127.0.0.1", server.port), timeout=60) as connection:
        connection.sendall(data)
        connection.shutdown(socket.SHUT_WR)
        return b"".join(iter(lambda: connection.recv(65536), b"")).decode()


def test_a_body_shorter_than_its_length_is_not_acted_upon(client):
    body = json.dumps({"version": client.server.session.version, "action": 4}).encode()
    head = (
        f"POST /api/move HTTP/1.1\r\nHost: 127.0.0.1:{client.server.port}\r\n"
        f"Content-Type: application/json\r\nContent-Length: {len(body) + 1}\r\n\r\n"
    )
    assert "bad_json" in raw_answer(client.server, head.encode() + body)
    assert client.server.session.moves == []


@pytest.mark.parametrize(
    "data",
    [b"\x16\x03\x01\x02\x00\r\n\r\n", b"GET\r\n\r\n", b"GET / HTTP/9.9\r\n\r\n",
     b"BREW / HTTP/1.1\r\n\r\n", b"GET /" + b"a" * 70_000 + b" HTTP/1.1\r\n\r\n",
     b"GET / HTTP/1.1\r\n" + b"a: b\r\n" * 200 + b"\r\n",
     b"GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n"],
    ids=["tls", "short", "version", "method", "long", "headers", "hosts"],
)  # fmt: skip
def test_server_survives_malformed_requests(client, data):
    answer = raw_answer(client.server, data)
    assert answer == "" or '"error"' in answer
    assert "Traceback" not in answer
    assert client.get("/api/state")["turn"] == "person"


def test_port_in_use_is_reported(server):
    with pytest.raises(ValueError, match=rf"port={server.port}: cannot listen on"):
        PlayServer(server.session, port=server.port)


def test_server_listens_on_loopback_by_default(server):
    assert server.server_address[0] == "127.0.0.1"


@pytest.mark.skipif(not socket.has_ipv6, reason="no IPv6")
def test_ipv6_loopback_is_supported():
    try:
        server = PlayServer(make_session(*TIC_TAC_TOE), host="::1")
    except ValueError:
        pytest.skip("this machine has no ::1")
    with server:
        assert server.url == f"http://[::1]:{server.port}/"
        assert server.is_own_host(f"[::1]:{server.port}")
        assert not server.is_own_host(f"[2001:db8::1]:{server.port}")


def test_public_server_accepts_ip_addresses_but_not_host_names():
    with serving(make_session(*TIC_TAC_TOE), host="0.0.0.0") as server:
        client = Client(server)
        assert server.url == f"http://127.0.0.1:{server.port}/"
        assert client.request("GET", "/api/state", Host=f"192.0.2.7:{server.port}")[0] == 200
        assert client.rejected("GET", "/", Host=f"evil.example:{server.port}") == (403, "forbidden")
