"""Starts a training run, for both `muzero-train` and `muzero.train(...)`.

This module is the command's entry point. `muzero.api` imports it, so it must stay light.
"""

from typing import TYPE_CHECKING

from muzero.cli.command import reporting_errors
from muzero.host.interrupt import exit_on_interrupt

if TYPE_CHECKING:
    from muzero.config.schema import Config


def main() -> None:
    """Entry point of the command."""
    with reporting_errors():
        with exit_on_interrupt():
            from muzero.cli.train import main

        main()


def train(config: "Config") -> float | None:
    """Runs training to the end and prints a summary; see `muzero.cli.train.train`."""
    from muzero.cli.train import train

    return train(config)
