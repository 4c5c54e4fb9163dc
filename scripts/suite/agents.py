"""The agents that are not plain variants of the trainer: random play and baselines."""

import importlib
import time
from collections.abc import Mapping
from functools import partial
from typing import Any

import gymnasium
import numpy as np

from suite.task import Result
from suite.trial import Policy, Trial


def random_play(trial: Trial) -> Result:
    """Scores the two policies that ignore observations: random play and the best constant."""
    space: Any = trial.make_env().action_space
    space.seed(trial.seed)

    def policy(_: Any, info: Mapping[str, Any]) -> Any:
        mask = info.get("action_mask")
        return space.sample() if mask is None else space.sample(mask.astype("int8"))

    constant = max(trial.finish(each)["score"] for each in _constant_policies(space))
    return trial.finish(policy) | {"score_of_constant": constant}


def _constant_policies(space: Any) -> list[Policy]:
    """Returns a policy for each discrete action, or for the bounds and the center of a `Box`."""
    if isinstance(space, gymnasium.spaces.Discrete):
        return [partial(_preferring, action) for action in range(space.n)]
    actions = space.low, (space.low + space.high) / 2, space.high
    return [partial(_preferring, action) for action in actions]


def _preferring(action: Any, _: Any, info: Mapping[str, Any]) -> Any:
    """Returns `action` if it is legal, and otherwise the first legal one."""
    mask = info.get("action_mask")
    return action if mask is None or mask[action] else int(mask.argmax())


def base_stock(trial: Trial) -> Result:
    """Fills an inventory up to 27 units, but orders at most its mean demand of 5."""
    return trial.finish(lambda units, _: int(np.clip(27 - units.sum(), 0, 5)))


def model_free(trial: Trial) -> Result:
    from baselines.rival_model_free import ModelFree

    agent = ModelFree(trial.make_env(), trial.seed)
    agent.train(trial.steps, lambda steps: trial.progress(steps, agent.act))
    return trial.finish(agent.act)


def sb3(trial: Trial, *, off_policy: bool) -> Result:
    """Runs Stable-Baselines3 with its default hyperparameters. It ignores action masks."""
    library, env = importlib.import_module("stable_baselines3"), trial.make_env()
    is_discrete = isinstance(env.action_space, gymnasium.spaces.Discrete)
    algorithm = (library.DQN if is_discrete else library.SAC) if off_policy else library.PPO
    space, pixels = env.observation_space, trial.task.env and trial.task.env.pixels
    if pixels:
        model = algorithm("CnnPolicy", env, seed=trial.seed, device="cpu")
    else:
        flattened = gymnasium.wrappers.FlattenObservation(env)
        model = algorithm("MlpPolicy", flattened, seed=trial.seed, device="cpu")

    def policy(observation: Any, _: Mapping[str, Any]) -> Any:
        if not pixels:
            observation = gymnasium.spaces.flatten(space, observation)
        action = model.predict(observation, deterministic=True)[0]
        return action.item() if is_discrete else action

    def continues(*_: Any) -> bool:
        done = trial.progress(model.num_timesteps, policy)
        if trial.steps is None:
            # DQN's exploration schedule is a function of the planned number of steps.
            model._total_timesteps = model.num_timesteps / max(done, 1e-9)
        return done < 1.0

    model.learn(trial.steps or 10**9, continues)
    return trial.finish(policy)


class _Masked(gymnasium.Wrapper[Any, Any, Any, Any]):
    """Offers the last `info["action_mask"]` as sb3-contrib expects it."""

    def reset(self, **arguments: Any) -> Any:
        observation, self._info = self.env.reset(**arguments)
        return observation, self._info

    def step(self, action: Any) -> Any:
        *result, self._info = self.env.step(action)
        return *result, self._info

    def action_masks(self) -> Any:
        return self._info["action_mask"]


def masked_ppo(trial: Trial) -> Result:
    """Runs sb3-contrib's `MaskablePPO` with its default hyperparameters, in 8 environments."""
    vectors = importlib.import_module("stable_baselines3.common.vec_env")
    space = trial.make_env().observation_space
    envs = vectors.DummyVecEnv(
        [lambda: _Masked(gymnasium.wrappers.FlattenObservation(trial.make_env()))] * 8
    )
    model = importlib.import_module("sb3_contrib").MaskablePPO(
        "MlpPolicy", envs, n_steps=2_048 // 8, seed=trial.seed, device="cpu"
    )

    def policy(observation: Any, info: Mapping[str, Any]) -> Any:
        flat = gymnasium.spaces.flatten(space, observation)
        return model.predict(flat, action_masks=info["action_mask"], deterministic=True)[0].item()

    model.learn(trial.steps or 10**9, lambda *_: trial.progress(model.num_timesteps, policy) < 1.0)
    return trial.finish(policy)


def nfsp_leduc(trial: Trial) -> Result:
    """Trains OpenSpiel's NFSP, and returns the exploitability of its average policy."""
    import pyspiel
    from open_spiel.python import policy, rl_environment
    from open_spiel.python.algorithms import exploitability
    from open_spiel.python.pytorch import nfsp

    assert trial.minutes is not None
    seed = trial.seed
    np.random.seed(seed)
    env = rl_environment.Environment("leduc_poker")
    env.seed(seed)
    size, num_actions = env.observation_spec()["info_state"][0], env.action_spec()["num_actions"]
    # The sizes and exploration of Heinrich and Silver (2016), with OpenSpiel's learning rates.
    options = {"replay_buffer_capacity": 200_000, "epsilon_start": 0.06, "epsilon_end": 0.001}
    agents = [
        nfsp.NFSP(seat, size, num_actions, [64], 2_000_000, 0.1, seed=seed, **options)
        for seat in range(2)
    ]
    end, num_moves = time.process_time() + 60 * trial.minutes, 0
    while time.process_time() < end:
        step = env.reset()
        while not step.last():
            step = env.step([agents[step.observations["current_player"]].step(step).action])
            num_moves += 1
        for agent in agents:
            agent.step(step)
    table = policy.TabularPolicy(pyspiel.load_game("leduc_poker"))
    for index, state in enumerate(table.states):
        seat = state.current_player()
        seen = {
            "current_player": seat,
            "info_state": [state.information_state_tensor()] * 2,
            "legal_actions": [state.legal_actions()] * 2,
        }
        with agents[seat].temp_mode_as(nfsp.MODE.AVERAGE_POLICY):
            step = rl_environment.TimeStep(seen, None, None, None)
            table.action_probability_array[index] = (
                agents[seat].step(step, is_evaluation=True).probs
            )
    value = exploitability.exploitability(table.game, table)
    return {"env_steps": num_moves, "exploitability": value}
