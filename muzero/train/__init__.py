"""The training command, for `python -m muzero.train` and `from muzero.train import train`.

`muzero.train(...)` is a function of the package's own, which `muzero.api` has; so this module stays light.
"""

from typing import TYPE_CHECKING

from muzero.cli.command import answered
from muzero.host.interrupt import exit_on_interrupt

if TYPE_CHECKING:
    from muzero.config.schema import Config


def main() -> None:
    """Entry point of the command."""
    with answered():
        with exit_on_interrupt():
            from muzero.cli.train import main

        main()


def train(config: "Config") -> float | None:
    """Train `config` to its end and say what came of it; see `muzero.cli.train.train`."""
    from muzero.cli.train import train

    return train(config)
