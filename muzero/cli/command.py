"""What the commands share from their first moment on: Ctrl-C and a user's mistakes end them with a line, not with a traceback.

Importing this takes no time, and the commands' modules import nothing at their top that does: so Ctrl-C is answered
while Python still loads the libraries.
"""

import os
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, NoReturn, TypeVar

from muzero.host.garbage import spare_collections
from muzero.host.interrupt import (
    INTERRUPTED,
    exit_on_interrupt,
    raise_if_interrupted,
    recording_interrupts,
)
from muzero.host.user_code import passed_through_user_code

Schema = TypeVar("Schema")

USER_ERROR = 2
"""Exit status after invalid input."""

heed_interrupt = raise_if_interrupted  # former name and location

REQUIRED: Any = "???"
"""Default of a setting that has to be given: omegaconf's `MISSING`, which takes a tenth of a second to import."""


def run_command(
    task: Callable[[Schema, list[str]], None],
    schema: type[Schema],
    *,
    program: str,
    arguments: Sequence[str] | None = None,
    overrides: bool = True,
) -> None:
    """Run `task(settings, overrides)` with what the command line says; see `parse_arguments` and `answered`."""
    with answered():
        with exit_on_interrupt():
            from muzero.cli.arguments import parse_arguments

        given = sys.argv[1:] if arguments is None else arguments
        task(*parse_arguments(given, schema, program=program, overrides=overrides))


@contextmanager
def answered() -> Iterator[None]:
    """A command's work, imports included.

    A ValueError is the user's to mend: its message is printed without a traceback, and the exit status is 2. A file that
    cannot be read or written is told with its name, and the status is 1. After Ctrl-C it is 130.
    """
    spare_collections()
    try:
        with recording_interrupts():
            yield
    except KeyboardInterrupt as error:
        fail(str(error) or "stopped", INTERRUPTED)
    except BrokenPipeError:  # whoever reads what is printed, such as `head`, has seen enough
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    except ValueError as error:
        if shows_traceback(error):
            raise
        fail(str(error))
    except OSError as error:
        if error.filename is None or os.environ.get("HYDRA_FULL_ERROR") == "1":
            raise
        fail(f"{error.filename}: {error.strerror}\n(HYDRA_FULL_ERROR=1 shows where)", 1)


class CommandFailed(SystemExit):
    """Exit of a command whose error message has been printed."""

    def __init__(self, message: str, status: int) -> None:
        super().__init__(status)
        self.message, self.status = message, status


def fail(message: str, status: int = USER_ERROR) -> NoReturn:
    """Print a mistake of the user's and leave."""
    sys.stdout.flush()
    print(message, file=sys.stderr)
    raise CommandFailed(message, status)


def shows_traceback(error: ValueError) -> bool:
    """Whether an error is more than a wrong setting (a subclass, or raised in custom code) or the trace is asked for."""
    is_unexpected = type(error) is not ValueError or passed_through_user_code(error)
    return is_unexpected or os.environ.get("HYDRA_FULL_ERROR") == "1"


def check_checkpoint(checkpoint: str, step: int | None) -> None:
    """Refuse arguments that name no checkpoint of a run, or two: `newest` or `best`, or a learner step."""
    if checkpoint not in ("newest", "best"):
        raise ValueError(
            f"checkpoint={checkpoint!r} must be newest or best; step=... takes one by its learner step"
        )
    if step is not None and checkpoint == "best":
        raise ValueError(f"step={step} and checkpoint=best name two checkpoints; give one")
