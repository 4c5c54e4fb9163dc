"""An environment that fails in the middle of a step, in any process, while a file exists."""

import os
from pathlib import Path

import gymnasium
import numpy as np

import muzero


class Faulty(gymnasium.Env):
    """Fails as the file `switch` says: `exit` ends its process, and anything else raises."""

    observation_space = gymnasium.spaces.Box(0.0, 9.0, (1,), np.float32)
    action_space = gymnasium.spaces.Discrete(2)

    def __init__(self, switch: str) -> None:
        self._switch, self._moves, self._is_broken = Path(switch), 0, False

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self._moves = 0
        return np.zeros(1, np.float32), {}

    def step(self, action):
        self._moves += 1
        if self._switch.exists():
            self._is_broken = True
            if self._switch.read_text() == "exit":
                os._exit(7)
            raise KeyError("rare bug")
        return np.full(1, self._moves, np.float32), float(action), self._moves == 7, False, {}

    def close(self):
        if self._is_broken:
            raise OSError("cannot close")


class Switch(muzero.Callback):
    """Makes the environment fail from the first log record on."""

    def __init__(self, path: Path, fault: str = "raise") -> None:
        self._path, self._fault = path, fault

    def on_log(self, step, metrics):
        self._path.write_text(self._fault)


def settings(folder: Path) -> list[str]:
    """Returns the settings of a smoke run in `folder / "run"` without regular checkpoints."""
    return [
        *("env=gym", "env.id=Faulty", f"env.factory={__name__}:Faulty", "debug=smoke"),
        *(f"env.kwargs.switch={folder / 'switch'}", f"run_dir={folder / 'run'}"),
        *("algorithm=latent", "runtime.checkpoint_interval=1000", "evaluation.games=0"),
        *("logger.progress=none", "logger.tensorboard=false"),
    ]
