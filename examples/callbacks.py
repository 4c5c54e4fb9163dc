"""Logging, archiving checkpoints and early stopping with callbacks: `python callbacks.py`."""

import shutil
import sys
from pathlib import Path

import gymnasium

import muzero


def make_env(render_mode=None):
    """An environment factory: CartPole with episodes of at most 200 steps."""
    return gymnasium.make("CartPole-v1", max_episode_steps=200, render_mode=render_mode)


class StopAtScore(muzero.Callback):
    """Stops training once an evaluation reaches a mean score."""

    def __init__(self, goal):
        self.goal = goal

    def on_evaluation(self, step, metrics):
        score = metrics["evaluation/score_mean"]
        print(f"step {step}: score {score:.1f} of {self.goal}")
        return score < self.goal


class Archive(muzero.Callback):
    """Copies every checkpoint, since the run keeps only the newest ones, and tracks the loss."""

    def __init__(self, directory):
        self.directory, self.losses = Path(directory), {}

    def on_log(self, step, metrics):
        if "learner/loss" in metrics:
            self.losses[step] = metrics["learner/loss"]

    def on_checkpoint(self, step, path):
        shutil.copytree(path, self.directory / path.name, dirs_exist_ok=True)


if __name__ == "__main__":
    archive = Archive("archive")
    settings = ("learner.num_steps=2000", "evaluation.interval=200", "evaluation.games=10")
    muzero.train(*settings, *sys.argv[1:], env=make_env, callbacks=[StopAtScore(150), archive])
    step = max(archive.losses)
    print(f"loss at step {step}: {archive.losses[step]:.2f}")
