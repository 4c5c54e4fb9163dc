"""`python -m muzero.train`."""

from muzero.cli.train_entry import main

if __name__ == "__main__":
    main()
