"""Runs `baselines/rival_sb3.py`, under its released name."""

from baselines.rival_sb3 import main

if __name__ == "__main__":
    main()
