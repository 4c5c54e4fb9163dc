"""`python -m muzero.play`."""

from muzero.cli.play import main

if __name__ == "__main__":
    main()
