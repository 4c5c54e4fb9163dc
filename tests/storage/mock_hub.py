"""A local HTTP server with the two routes of the Hugging Face Hub that its client needs."""

import hashlib
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

Files = dict[str, bytes]


def commit_of(files: Files) -> str:
    return hashlib.sha1(repr(sorted(files.items())).encode()).hexdigest()


class MockHub(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.repositories: dict[str, Files] = {}
        self.downloads: list[str] = []
        self.truncates_weights = False
        self.is_down = False
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()


class _Handler(BaseHTTPRequestHandler):
    server: MockHub

    def log_message(self, *_: Any) -> None:
        pass

    def do_GET(self) -> None:
        if self.server.is_down:
            return
        parts = self.path.partition("?")[0].removeprefix("/api/models").strip("/").split("/")
        name = "/".join(parts[:2])
        files = self.server.repositories.get(name)
        if files is None:
            self._send(401, b"{}", {"X-Error-Code": "RepoNotFound"})
        elif parts[3] not in ("main", commit_of(files)):
            self._send(404, b"{}", {"X-Error-Code": "RevisionNotFound"})
        elif parts[2] == "resolve":
            file = "/".join(parts[4:])
            if self.command == "GET":
                self.server.downloads.append(file)
            etag = f'"{hashlib.sha1(files[file]).hexdigest()}"'
            self._send(200, files[file], {"ETag": etag, "X-Repo-Commit": commit_of(files)})
        else:
            siblings = [{"rfilename": file} for file in files]
            info = {"id": name, "sha": commit_of(files), "siblings": siblings}
            self._send(200, json.dumps(info).encode(), {})

    do_HEAD = do_GET

    def _send(self, status: int, body: bytes, headers: dict[str, str]) -> None:
        self.send_response(status)
        for name, value in (headers | {"Content-Length": str(len(body))}).items():
            self.send_header(name, value)
        self.end_headers()
        if self.server.truncates_weights and ".safetensors" in self.path:
            body = body[: len(body) // 2]
        if self.command == "GET":
            self.wfile.write(body)
