"""The benchmark runner behind `bench_suite.py`, which trains agents and scores them.

To add tasks, add a group to `GROUPS` in `tasks.py`, or for several players to `game_tasks.py`. Each
entry of `agents` is a variant of the trainer, given as overrides:

    "grids": {
        "Lake": gym_task("FrozenLake8x8-v1", 20_000, agents={"a": "", "b": "algorithm=latent"}),
    },

`runner.py` starts one process per run and saves its result. In that process, a `Trial` trains, and
a function of `scoring.py` scores. `report.py` prints and plots the results.
"""
