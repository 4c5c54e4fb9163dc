"""Entry point of `muzero-inspect`."""

from muzero.cli.inspect import InspectArguments, inspect, main

__all__ = ["InspectArguments", "inspect", "main"]

if __name__ == "__main__":
    main()
