"""Entry point of `muzero-export`."""

from muzero.cli.export import ExportArguments, export, main

__all__ = ["ExportArguments", "export", "main"]

if __name__ == "__main__":
    main()
