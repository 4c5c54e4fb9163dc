"""Entry point of `muzero-play`."""

from muzero.cli.play import PlayArguments, main, play

__all__ = ["PlayArguments", "main", "play"]

if __name__ == "__main__":
    main()
