"""Custom environments: mask methods, the old Gym API, truncation and errors."""

import logging
from typing import Any

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

from muzero.config.environments import GymConfig
from muzero.envs.check import check_env
from muzero.envs.gym.batched import GymEnv, make_spec
from tests.envs.scripted_envs import Scripted, made, play


class Cards(Scripted):
    """Each card can be played once; an illegal one raises."""

    def __init__(self) -> None:
        super().__init__()

    def reset(self, **kwargs: Any) -> Any:
        self.hand = np.ones(3, np.bool_)
        return super().reset(**kwargs)

    def step(self, action: int) -> Any:
        assert self.hand[action], f"card {action} has been played"
        self.hand[action] = False
        observation, reward, _, _, info = super().step(action)
        return observation, reward, not self.hand.any(), False, info

    def action_masks(self) -> Any:
        return self.hand.copy()


def test_masks_are_taken_from_a_method() -> None:
    cards = made(Cards)
    env = GymEnv(cards, 2)
    steps = play(env, env.reset(0), 6, 0)
    assert [step.legal.sum() for step in steps] == [4, 2, 6, 4, 2, 6]
    assert check_env(cards, num_steps=30) == []


def test_masks_are_taken_from_the_observation() -> None:
    class Shown(Cards):
        action_masks = None

        def __init__(self) -> None:
            super().__init__()
            board = spaces.Box(-np.inf, np.inf, (3,))
            self.observation_space = spaces.Dict(board=board, action_mask=spaces.MultiBinary(3))

        def observation(self) -> Any:
            return {"board": super().observation(), "action_mask": self.hand.astype(np.int8)}

    del Shown.action_masks
    shown = made(Shown)
    assert make_spec(shown).frame_shape == (3,)


def test_mask_given_only_at_reset_is_an_error() -> None:
    class Forgetful(Scripted):
        def reset(self, **kwargs: Any) -> Any:
            return super().reset(**kwargs)[0], {"action_mask": [1, 0, 0]}

    env = GymEnv(made(Forgetful), 2)
    message = "an action_mask was given earlier, but none at step 1 of the episode"
    with pytest.raises(ValueError, match=message):
        play(env, env.reset(0), 1, 0)
    (problem,) = check_env(made(Forgetful))
    assert message in problem


def test_invalid_mask_from_a_method_is_reported() -> None:
    class Wrong(Cards):
        def action_masks(self) -> Any:
            return [1, 1]

    assert check_env(made(Wrong)) == [
        "Wrong-v0: action_masks() has the shape (2,), there are 3 actions"
    ]


def old(name: str, **methods: Any) -> Any:
    return type(name, (Scripted,), {"__init__": lambda self: Scripted.__init__(self), **methods})


@pytest.mark.parametrize(
    "kind",
    [
        old("OldReset", reset=lambda self: Scripted.reset(self)[0]),
        old("OldReturn", reset=lambda self, seed=None, options=None: Scripted.reset(self)[0]),
        old("OldStep", step=lambda self, action: (*Scripted.step(self, action)[:3], {})),
    ],
)
@pytest.mark.parametrize("limit", [None, 50])
def test_old_gym_api_is_reported_in_one_sentence(kind: Any, limit: int | None) -> None:
    own = made(kind)
    gymnasium.spec(own.id).max_episode_steps = limit  # its wrapper unpacks the results first
    (problem,) = check_env(own)
    assert problem.startswith(f"{own.id} uses the old Gym API: reset(seed=None")


class Truncating(Scripted):
    """A two-player game, truncated after four moves. Its last `to_play` is optional."""

    def __init__(self, reports_player: bool = True) -> None:
        super().__init__(length=3, truncates=True)
        self.reports_player = reports_player

    def reset(self, **kwargs: Any) -> Any:
        return super().reset(**kwargs)[0], {"to_play": 0}

    def step(self, action: int) -> Any:
        observation, reward, terminated, truncated, _ = super().step(action)
        info = {"to_play": self.count % 2} if self.reports_player or not truncated else {}
        return observation, reward, terminated, truncated, info


def test_to_play_is_required_at_truncation() -> None:
    own = made(Truncating, num_players=2)
    env = GymEnv(own, 1)
    final = play(env, env.reset(0), 3, 0)[-1]
    assert final.final_to_play is not None and final.final_frame is not None
    assert final.truncated.all() and final.final_to_play.tolist() == [1] == [
        final.final_frame[0, -1]
    ]
    own.kwargs["reports_player"] = False
    (problem,) = check_env(own)
    assert 'needs info["to_play"] (0 or 1) at every reset and step, including a truncation' in (
        problem
    )
    own.turn_order = "repeated"  # skips the probe, so the first truncation must raise
    env = GymEnv(own, 1)
    with pytest.raises(ValueError, match="including a truncation"):
        play(env, env.reset(0), 3, 0)


class Simulator(Scripted):
    """Raises at its third step, the first `faults` times."""

    faults = 0

    def __init__(self) -> None:
        super().__init__()

    def step(self, action: int) -> Any:
        if self.count == 2 and Simulator.faults > 0:
            Simulator.faults -= 1
            raise ConnectionError("the simulator has gone")
        return super().step(action)


def test_environment_error_names_seed_step_and_action() -> None:
    env = GymEnv(made(Simulator), 1)
    Simulator.faults = 1
    with pytest.raises(
        ValueError,
        match=r"Simulator-v0: the environment raised ConnectionError: the simulator has gone "
        r"\(test_adapter.py, line \d+\) in "
        r"step\([012]\), at step 2 of the episode with seed \d+; with env.max_restarts=10 the",
    ):
        play(env, env.reset(0), 3, 0)


def test_crashed_simulator_can_restart(caplog: pytest.LogCaptureFixture) -> None:
    env = GymEnv(made(Simulator, max_restarts=2), 1)
    Simulator.faults = 2
    with caplog.at_level(logging.WARNING):
        steps = play(env, env.reset(0), 10, 0)
    assert [int(step.truncated[0]) for step in steps] == [0, 0, 1, 0, 0, 1, 0, 0, 0, 0]
    final = steps[2]
    assert final.reward.tolist() == [0] and final.final_frame is not None
    np.testing.assert_array_equal(final.final_frame, steps[1].frame)
    assert "a new episode begins (2 of env.max_restarts=2)" in caplog.text
    again = env.restore(env.state())
    np.testing.assert_array_equal(again.frame, steps[-1].frame)
    Simulator.faults = 1
    with pytest.raises(ValueError, match=r"with env\.max_restarts=12 the"):
        play(env, env.reset(0), 3, 0)


def test_constructor_errors_are_reported() -> None:
    class Broken(Scripted):
        def __init__(self) -> None:
            raise FileNotFoundError("no map")

    with pytest.raises(ValueError, match=r"cannot make env.id=Broken-v0 .*FileNotFoundError: no"):
        make_spec(made(Broken))


@pytest.mark.parametrize("missing", ["action_space", "observation_space"])
def test_missing_spaces_are_reported(missing: str) -> None:
    class Bare(Scripted):
        def __init__(self) -> None:
            super().__init__()
            delattr(self, missing)

    with pytest.raises(ValueError, match=f"env.id=Bare-v0 has no {missing}: set self.{missing}"):
        make_spec(made(Bare))


@pytest.mark.parametrize(
    ("name", "message"),
    [
        (
            "Mislaid-v0",
            r" For a custom environment, prefix its module: env.id=my_games:Mislaid-v0$",
        ),
        ("tests.envs.scripted_envs:Mislaid-v0", r"scripted_envs must register it: gymnasium.reg"),
    ],
)
def test_unregistered_id_error_explains_registration(name: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        make_spec(GymConfig(id=name, name="x"))
