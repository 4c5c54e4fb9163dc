"""A run's log file: always UTF-8, tolerant of write errors, and the destination of tracebacks."""

import contextlib
import logging
import sys

DETAIL = {"is_detail": True}
"""As the `extra` of a log record: it goes to the log file, but not to the terminal."""


class LogFile(logging.FileHandler):
    """Log handler that reports a write error, such as a full disk, once and never raises it."""

    def __init__(self, filename: str, delay: bool = False) -> None:
        # File names that the locale cannot decode are written as their original bytes.
        super().__init__(filename, delay=delay, encoding="utf-8", errors="surrogateescape")
        self._is_silent = False

    def handleError(self, record: logging.LogRecord) -> None:
        """Print one line for the first write error instead of a traceback for every record."""
        error = sys.exc_info()[1]
        if not isinstance(error, OSError):
            super().handleError(record)
        elif not self._is_silent:
            self._is_silent = True
            print(f"{self.baseFilename} cannot be written: {error.strerror}", file=sys.stderr)

    def close(self) -> None:
        """Close the file, discarding any records that could not be written."""
        with contextlib.suppress(OSError):
            super().close()


def write_traceback(error: Exception) -> str:
    """Write the traceback of `error` to the log files only, keeping the terminal output short.

    Returns a clause that says where to find it.
    """
    where = (type(error), error, error.__traceback__)
    record = logging.LogRecord(
        __name__, logging.ERROR, __file__, 0, "stopped by an error", (), where
    )
    hint = "HYDRA_FULL_ERROR=1 shows the traceback"
    for handler in logging.getLogger().handlers:
        if isinstance(handler, logging.FileHandler):
            handler.handle(record)
            if not getattr(handler, "_is_silent", False):  # as on a full disk
                hint = f"the traceback is in {handler.baseFilename}"
    return hint
