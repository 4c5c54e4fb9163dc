"""The tasks of `bench_suite.py`. Importing this module registers each as `Suite/NAME-v0`.

Wrappers, time limits and action repeats are part of a task, so that every agent gets the same one.
"""

import importlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

import gymnasium

from muzero.evaluation.atari_scores import reference_scores


@dataclass(frozen=True)
class Task:
    """An environment, its budgets and the score that counts as 1 after normalization."""

    id: str
    good: float
    """A customary threshold, the optimum or a published score."""
    steps: int
    """The step budget, in decisions."""
    minutes: float = 3.0
    """The time budget."""
    repeat: int = 1
    max_steps: int | None = None
    """Limit on the simulator steps of an episode; None keeps the registered one."""
    episodes: int = 20
    """Episodes of the final evaluation."""
    kwargs: Mapping[str, Any] = field(default_factory=dict)
    pixels: bool = False
    """Whether a MiniGrid task shows RGB images instead of a grid of symbols."""
    is_atari: bool = False
    """If so, `id` is the `env.game` of `env=atari`, and only the trainer can run the task."""


def _control(name: str, good: float) -> Task:
    """Returns a DeepMind Control task. `good` is TD-MPC2's score at 100,000 simulator steps."""
    return Task(f"shimmy:dm_control/{name}-v0", good, 50_000, 15.0, 2, 1_000, episodes=10)


def _minatar(name: str, good: float) -> Task:
    """Returns a MinAtar game. `good` is the score of the tuned recipe."""
    return Task(f"MinAtar/{name}-v1", good, 500_000, 8.0, max_steps=2_500, episodes=30)


def _pixels(name: str, max_steps: int) -> Task:
    """Returns a MiniGrid task with 56x56 RGB images of the agent's view."""
    return Task(
        f"minigrid:MiniGrid-{name}-v0", 0.9, 50_000, max_steps=max_steps, episodes=50, pixels=True
    )


def _atari(game: str) -> Task:
    """Returns an Atari game, whose good score is a human's."""
    return Task(game, reference_scores(game)["human"], 500_000, 40.0, episodes=10, is_atari=True)


GROUPS: dict[str, dict[str, Task]] = {
    "standard": {
        "Acrobot": Task("Acrobot-v1", -100, 6_000),
        "MountainCar": Task("MountainCar-v0", -110, 6_000),
        "Taxi": Task("Taxi-v4", 7, 6_000, episodes=50),
        "CliffWalking": Task("CliffWalking-v1", -17, 6_000, max_steps=200),
        "DoorKey": Task("minigrid:MiniGrid-DoorKey-5x5-v0", 0.9, 6_000, max_steps=250),
        "FlappyBird": Task(
            "flappy_bird_gymnasium:FlappyBird-v0",
            50,
            6_000,
            max_steps=2_000,
            kwargs={"use_lidar": False},
        ),
        "MountainCarContinuous": Task("MountainCarContinuous-v0", 90, 3_000, episodes=10),
        "InvertedDoublePendulum": Task("InvertedDoublePendulum-v5", 9_000, 3_000, episodes=10),
        "Hopper": Task("Hopper-v5", 1_000, 3_000, episodes=10),
        "Reacher": Task("Reacher-v5", -4.5, 3_000, episodes=50),
    },
    "control": {
        "cartpole-swingup": _control("cartpole-swingup", 839),
        "walker-walk": _control("walker-walk", 962),
        "cheetah-run": _control("cheetah-run", 519),
        "reacher-easy": _control("reacher-easy", 937),
        "finger-spin": _control("finger-spin", 948),
        "ball_in_cup-catch": _control("ball_in_cup-catch", 981),
    },
    "lander": {"LunarLander": Task("LunarLander-v3", 200, 10_000, repeat=4, episodes=40)},
    "minatar": {
        "MinAtarAsterix": _minatar("Asterix", 34),
        "MinAtarBreakout": _minatar("Breakout", 50),
        "MinAtarFreeway": _minatar("Freeway", 62),
        "MinAtarSeaquest": _minatar("Seaquest", 13),
        "MinAtarSpaceInvaders": _minatar("SpaceInvaders", 82),
    },
    "pixels": {
        "DoorKeyPixels": _pixels("DoorKey-5x5", 250),
        "ObstaclesPixels": _pixels("Dynamic-Obstacles-Random-6x6", 144),
    },
    "atari": {"Pong": _atari("pong"), "Boxing": _atari("boxing"), "Breakout": _atari("breakout")},
    # No setting may be chosen on the remaining groups.
    "held_out_atari": {
        "Freeway": _atari("freeway"),
        "Qbert": _atari("qbert"),
        "KungFuMaster": _atari("kung_fu_master"),
    },
    "held_out": {
        "FrozenLake": Task("FrozenLake-v1", 0.7, 6_000, episodes=200),
        "LavaGap": Task("minigrid:MiniGrid-LavaGapS6-v0", 0.9, 6_000, max_steps=144),
        "Pusher": Task("Pusher-v5", -25, 3_000),
        "HalfCheetah": Task("HalfCheetah-v5", 4_800, 3_000, episodes=5),
        "BipedalWalker": Task("BipedalWalker-v3", 300, 3_000, episodes=5),
    },
}
TASKS = {name: task for group in GROUPS.values() for name, task in group.items()}


class Repeat(gymnasium.Wrapper[Any, Any, Any, Any]):
    """Repeats each action and sums its rewards."""

    def __init__(self, env: gymnasium.Env[Any, Any], times: int) -> None:
        super().__init__(env)
        self._times = times

    def step(self, action: Any) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Steps until the action has been repeated or the episode ends."""
        total = 0.0
        for _ in range(self._times):
            observation, reward, terminated, truncated, info = self.env.step(action)
            total += float(reward)
            if terminated or truncated:
                break
        return observation, total, terminated, truncated, info


def make(name: str, render_mode: str | None = None) -> gymnasium.Env[Any, Any]:
    """Creates the environment of a task."""
    task = TASKS[name]
    if task.id.startswith("MinAtar/") and task.id not in gymnasium.registry:
        importlib.import_module("minatar.gym").register_envs()
    env = gymnasium.make(
        task.id, max_episode_steps=task.max_steps, render_mode=render_mode, **task.kwargs
    )
    if task.id.startswith("minigrid:"):
        wrappers = importlib.import_module("minigrid.wrappers")
        if task.pixels:
            env = wrappers.RGBImgPartialObsWrapper(env)
        env = wrappers.ImgObsWrapper(env)  # drops the mission text
    return env if task.repeat == 1 else Repeat(env, task.repeat)


def registered_id(name: str) -> str:
    """Returns the id under which any process with this directory on its path finds a task."""
    return f"suite_tasks:Suite/{name}-v0"


for _name, _task in TASKS.items():
    if _task.is_atari:
        continue
    _limit = _task.max_steps or gymnasium.spec(_task.id).max_episode_steps
    assert _limit is not None
    gymnasium.register(
        f"Suite/{_name}-v0",
        "suite_tasks:make",
        max_episode_steps=-(-_limit // _task.repeat),
        kwargs={"name": _name},
    )
