"""Exchanges GTP commands and responses with an engine that runs as a child process."""

from muzero.evaluation.engine_process import ChildEngine
from muzero.evaluation.gtp.protocol import Response, split_response
from muzero.host.engine_command import find_command

_MAX_RESPONSE = 1 << 16


class EngineProcess(ChildEngine):
    """A running GTP engine.

    Args:
        name: `gtp:<command line>`.
        timeout: Seconds to wait for each response.
    """

    timeout_advice = "check that the command starts it in GTP mode, or raise"

    def __init__(self, name: str, timeout: float) -> None:
        super().__init__(name, find_command(name), timeout)
        self._received = ""

    def send(self, command: str) -> Response:
        """Sends a command and returns the response, which may be a failure."""
        output = self.exchange(command)
        while (parsed := self._parse(command)) is None:
            self._received += next(output)
        response, self._received = parsed
        return response

    def require(self, command: str) -> str:
        """Sends a command that must succeed, and returns the response's text."""
        response = self.send(command)
        if not response.success:
            self.fail(
                f"rejected {command!r} ({response.text}); check that it supports this game, board "
                "size and rules"
            )
        return response.text

    def _parse(self, command: str) -> tuple[Response, str] | None:
        try:
            parsed = split_response(self._received)
        except ValueError as error:
            problem = str(error)
        else:
            if parsed is not None or len(self._received) <= _MAX_RESPONSE:
                return parsed
            problem = "its response does not end"
        self.fail(
            f"did not answer {command!r} in GTP: {problem}; check that the command starts it in "
            "GTP mode (GNU Go needs --mode gtp)"
        )
