"""Entry point of `muzero-check-env`."""

from muzero.cli.check_env import main

__all__ = ["main"]

if __name__ == "__main__":
    main()
