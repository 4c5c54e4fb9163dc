"""A play server in a background thread, and an HTTP client that behaves like the page."""

import http.client
import json
import threading
from contextlib import contextmanager

from muzero.play.web import PlayServer


@contextmanager
def serving(session, **address):
    """Serve a session in a background thread."""
    with PlayServer(session, **address) as server:
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()


class Client:
    """Sends the same requests as the page, unless headers are overridden."""

    def __init__(self, server):
        self.server = server

    def request(self, method, path, body=None, **headers):
        """Return the response's status, headers and JSON (or text). None headers are omitted."""
        connection = http.client.HTTPConnection("127.0.0.1", self.server.port, timeout=60)
        given = {"Host": f"127.0.0.1:{self.server.port}", "Content-Type": "application/json"}
        given |= {name.replace("_", "-"): value for name, value in headers.items()}
        data = (
            None if body is None else body if isinstance(body, bytes) else json.dumps(body).encode()
        )
        if data is not None:
            given.setdefault("Content-Length", str(len(data)))
        try:
            connection.putrequest(method, path, skip_host=True, skip_accept_encoding=True)
            for name, value in given.items():
                if value is not None:
                    connection.putheader(name, value)
            connection.endheaders(data)
            answer = connection.getresponse()
            text = answer.read().decode()
        finally:
            connection.close()
        assert "Traceback" not in text
        is_json = answer.headers["Content-Type"] == "application/json"
        return answer.status, answer.headers, json.loads(text) if is_json and text else text

    def get(self, path):
        status, _, answer = self.request("GET", path)
        assert status == 200, answer
        return answer

    def post(self, name, **fields):
        status, _, answer = self.request("POST", f"/api/{name}", fields)
        assert status == 200, answer
        return answer

    def rejected(self, method, path, body=None, **headers):
        """Return the status and code of an error response, and check that it has a message."""
        status, _, answer = self.request(method, path, body, **headers)
        assert set(answer) == {"error"}
        assert answer["error"]["message"]
        return status, answer["error"]["code"]
