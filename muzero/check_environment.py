"""`python -m muzero.check_environment`."""

from muzero.cli.check_env import main

if __name__ == "__main__":
    main()
