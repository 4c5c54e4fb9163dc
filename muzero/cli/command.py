"""Error handling for all commands: Ctrl-C and invalid input print a message, not a traceback.

This module and the commands' modules import nothing slow at the top level, so that Ctrl-C is
already handled while the libraries load.
"""

import os
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, NoReturn

from muzero.host.closed_output import ignoring_closed_output
from muzero.host.engine_command import EngineError
from muzero.host.garbage import spare_collections
from muzero.host.interrupt import (
    INTERRUPTED,
    exit_on_interrupt,
    raise_if_interrupted,
    recording_interrupts,
)
from muzero.host.user_code import passed_through_user_code

USER_ERROR = 2
"""Exit status after invalid input."""


REQUIRED: Any = "???"
"""Default of a required setting. It equals OmegaConf's `MISSING`, which takes 0.1 s to import."""


def run_command[Schema](
    task: Callable[[Schema, list[str]], None],
    schema: type[Schema],
    *,
    program: str,
    arguments: Sequence[str] | None = None,
    overrides: bool = True,
) -> None:
    """Parses the command line and runs `task(settings, overrides)` inside `reporting_errors`."""
    with reporting_errors():
        with exit_on_interrupt():
            from muzero.cli.arguments import parse_arguments

        given = sys.argv[1:] if arguments is None else arguments
        task(*parse_arguments(given, schema, program=program, overrides=overrides))


@contextmanager
def reporting_errors() -> Iterator[None]:
    """Turns expected errors of a command, including its imports, into messages and exit statuses.

    A ValueError means invalid input: its message is printed and the status is 2. A file that cannot
    be read or written is reported by name, with status 1. After Ctrl-C the status is 130.
    """
    spare_collections()
    try:
        with recording_interrupts(), ignoring_closed_output():
            yield
    except KeyboardInterrupt as error:
        fail(str(error) or "stopped", INTERRUPTED)
    except ValueError as error:
        if shows_traceback(error):
            raise
        fail(str(error))
    except OSError as error:
        if error.filename is None or os.environ.get("HYDRA_FULL_ERROR") == "1":
            raise
        fail(f"{error.filename}: {error.strerror}\n(HYDRA_FULL_ERROR=1 shows the traceback)", 1)


class CommandFailed(SystemExit):
    """Exit of a command whose error message has been printed."""

    def __init__(self, message: str, status: int) -> None:
        super().__init__(status)
        self.message, self.status = message, status


def fail(message: str, status: int = USER_ERROR) -> NoReturn:
    """Prints an error message and exits, unless an earlier Ctrl-C may have caused the error."""
    if status != INTERRUPTED:
        raise_if_interrupted()
    sys.stdout.flush()
    print(message, file=sys.stderr)
    raise CommandFailed(message, status)


def shows_traceback(error: ValueError) -> bool:
    """Returns whether to print an error's traceback.

    That is the case for subclasses of ValueError other than EngineError, errors in custom code, and
    `HYDRA_FULL_ERROR=1`.
    """
    is_unexpected = type(error) not in (ValueError, EngineError) or passed_through_user_code(error)
    return is_unexpected or os.environ.get("HYDRA_FULL_ERROR") == "1"
