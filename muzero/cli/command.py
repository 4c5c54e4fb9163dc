"""What the commands share from their first moment on: Ctrl-C and a user's mistakes end them with a line, not with a traceback.

Importing this takes no time, and the commands' modules import nothing at their top that does: so Ctrl-C is answered
while Python still loads the libraries.
"""

import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, NoReturn, TypeVar

from muzero.host.garbage import spare_collections
from muzero.host.user_code import passed_through_user_code

Schema = TypeVar("Schema")

USER_ERROR, INTERRUPTED = 2, 130
"""Exit statuses: after a mistake of the user's, and after Ctrl-C where nothing is saved."""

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
        with loading():
            from muzero.cli.arguments import parse_arguments

        given = sys.argv[1:] if arguments is None else arguments
        task(*parse_arguments(given, schema, program=program, overrides=overrides))


@contextmanager
def answered() -> Iterator[None]:
    """A command's work, imports included.

    A ValueError is the user's to mend: its message is printed without a traceback, and the exit status is 2. A file that
    cannot be read or written is told with its name, and the status is 1. After Ctrl-C it is 130.
    """
    global _is_interrupted
    spare_collections()
    try:
        with _on_ctrl_c(_interrupt), plain_interrupt():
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
    finally:
        _is_interrupted = False


_is_interrupted = False


@contextmanager
def plain_interrupt() -> Iterator[None]:
    """Let Ctrl-C come out as KeyboardInterrupt where it was made the cause of another error.

    Modules in C++ make an ImportError of it while they load, and Python 3.11 a RuntimeError where it meets a dataclass.
    """
    try:
        yield
    except Exception as error:
        cause = error.__cause__
        while isinstance(cause, Exception):
            cause = cause.__cause__
        if isinstance(cause, KeyboardInterrupt):
            raise cause from None
        raise


def _interrupt(*_: object) -> None:
    """Python's own answer to Ctrl-C, which is remembered besides: see `heed_interrupt`."""
    global _is_interrupted
    _is_interrupted = True
    raise KeyboardInterrupt


def _leave(*_: object) -> None:
    os.write(2, b"stopped\n")
    os._exit(INTERRUPTED)


def heed_interrupt() -> None:
    """Raise the KeyboardInterrupt of a Ctrl-C that has not ended the command: some libraries drop all that is raised while they load a part."""
    if _is_interrupted:
        raise KeyboardInterrupt


@contextmanager
def _on_ctrl_c(handler: Callable[..., None]) -> Iterator[None]:
    """Have `handler` answer Ctrl-C, unless somebody else does or it is ignored."""
    before = signal.getsignal(signal.SIGINT)
    is_main = threading.current_thread() is threading.main_thread()
    if not is_main or before not in (signal.default_int_handler, _interrupt):
        yield
        return
    signal.signal(signal.SIGINT, handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)


@contextmanager
def loading() -> Iterator[None]:
    """Imports, during which Ctrl-C ends the process at once, as nothing is begun yet."""
    with _on_ctrl_c(_leave):
        yield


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
