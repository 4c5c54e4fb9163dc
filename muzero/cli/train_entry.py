"""Entry point of `muzero-train`, which handles Ctrl-C while the command's libraries load."""

from muzero.cli.command import reporting_errors
from muzero.host.interrupt import exit_on_interrupt


def main() -> None:
    """Entry point of the command."""
    with reporting_errors():
        with exit_on_interrupt():
            from muzero.cli import train

        train.main()
