"""A batched simulator's masks are used wherever a single environment's are."""

import json
import logging
from contextlib import closing

import gymnasium
import numpy as np
import pytest
import torch
from gymnasium import spaces
from gymnasium.vector import AsyncVectorEnv, AutoresetMode, SyncVectorEnv, VectorWrapper
from gymnasium.wrappers import TimeLimit
from gymnasium.wrappers.vector import DictInfoToList, RecordEpisodeStatistics

from muzero.config.environments import GymConfig
from muzero.envs.check import check_env
from muzero.envs.registry import make_env, make_spec
from muzero.envs.single import make_single
from muzero.evaluation.strip import keep_strip

MODES = ["NextStep", "SameStep", "Disabled"]
PAIR = spaces.MultiDiscrete([3, 2])
FORMS = {
    "array": (spaces.Discrete(3), lambda first, _: first),
    "list": (spaces.Discrete(3), lambda first, _: first.tolist()),
    "tuple": (spaces.Discrete(3), lambda first, _: tuple(first.tolist())),
    "concatenated": (PAIR, lambda *parts: np.concatenate(parts)),
    "joint": (PAIR, lambda *parts: np.outer(*parts).ravel()),
    "nested": (PAIR, lambda *parts: parts),
    "nested lists": (PAIR, lambda *parts: [part.tolist() for part in parts]),
    "dict": (
        spaces.Dict(a=spaces.Dict(b=spaces.Discrete(3)), c=spaces.Discrete(2)),
        lambda first, second: {"a": {"b": first}, "c": second},
    ),
}


class Gate(gymnasium.Env):
    """Shows a random number that decides which actions are forbidden, and fails on these."""

    observation_space = spaces.Box(0, 5, (1,), np.float32)

    def __init__(self, form="array"):
        self.action_space, self._form = FORMS[form]

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.is_over = False
        return self._next(), {}

    def step(self, action):
        chosen = spaces.flatten(self.action_space, action).astype(bool)
        assert np.concatenate(self._parts())[: len(chosen)][chosen].all(), "forbidden"
        self.is_over = bool(self.np_random.random() < 0.2)
        return self._next(), 0.0, self.is_over, False, {}

    def mask(self):
        return self._form(*self._parts())

    def _parts(self):
        return np.arange(3) != self.number % 3, np.arange(2) != self.number % 2

    def _next(self):
        self.number = int(self.np_random.integers(6))
        return np.array([self.number], np.float32)


class Method(gymnasium.Wrapper):
    def action_masks(self):
        assert not self.unwrapped.is_over, "there is no mask after the end"
        return self.unwrapped.mask()


class InInfo(gymnasium.Wrapper):
    def reset(self, **options):
        return self.env.reset(**options)[0], {"action_mask": self.unwrapped.mask()}

    def step(self, action):
        return *self.env.step(action)[:4], {"action_mask": self.unwrapped.mask()}


class Around(VectorWrapper):
    def __init__(self, env, join=tuple):
        super().__init__(env)
        self._join = join

    def action_masks(self):
        return self._join(self.unwrapped.call("mask"))


def _members(wrappers, form, mode, kind=SyncVectorEnv):
    makers = [lambda wrap=wrap: wrap(Gate(form)) for wrap in wrappers]
    return kind(makers, autoreset_mode=AutoresetMode(mode))


def _plain(env):
    return env


PLACES = {
    "method": ([Method] * 3, _plain),
    "method under a wrapper": ([Method] * 3, VectorWrapper),
    "info": ([InInfo] * 3, _plain),
    "listed info": ([InInfo] * 3, DictInfoToList),
    "listed info under a wrapper": ([InInfo] * 3, lambda env: VectorWrapper(DictInfoToList(env))),
    "mixed": ([InInfo, Method, InInfo], VectorWrapper),
    "wrapper": ([_plain] * 3, Around),
    "inner wrapper": ([_plain] * 3, lambda env: DictInfoToList(Around(env, list))),
}
JOINS = {
    "tensor": ("array", lambda masks: torch.as_tensor(np.stack(masks))),
    "tensors": ("array", lambda masks: [torch.as_tensor(mask) for mask in masks]),
    "by choice": ("nested", lambda masks: tuple(map(np.stack, zip(*masks, strict=True)))),
    "only one": ("array", lambda masks: np.stack(masks[:2])),
}


def gates(place="wrapper", form="array", mode="NextStep"):
    wrappers, wrap = PLACES[place]
    return wrap(_members(wrappers, form, mode))


def joined(how):
    form, join = JOINS[how]
    return Around(_members([_plain] * 3, form, "NextStep"), join)


def with_statistics():
    return RecordEpisodeStatistics(Around(_members([_plain] * 3, "array", "NextStep")))


def in_processes(wrappers=(Method, Method)):
    return _members(wrappers, "array", "NextStep", AsyncVectorEnv)


def partly_in_processes():
    return in_processes((Method, _plain))


class Forgetful(InInfo):
    def step(self, action):
        self.unwrapped.number = (int(action) + 1) % 3  # any action is allowed
        return self.env.step(action)


def forgetful():
    return _members([Forgetful] * 2, "array", "NextStep")


def limited(place, mode):
    wrappers, wrap = PLACES[place]
    return wrap(_members([lambda x, w=w: w(TimeLimit(x, 2)) for w in wrappers], "array", mode))


def config_of(name, max_episode_steps=None, **kwargs):
    factory = f"{__name__}:{name}"
    return GymConfig(
        id=name, name=name, factory=factory, kwargs=kwargs, max_episode_steps=max_episode_steps
    )


def expected_legal(frame, num_actions):
    number = frame.astype(int)
    first, second = np.arange(3) != number % 3, np.arange(2) != number % 2
    return first if num_actions == 3 else (first[:, :, None] & second[:, None]).reshape(-1, 6)


def assert_masks_are_used(config, size=3):
    with closing(make_env(config, size)) as env:
        now, rng = env.reset(0), np.random.default_rng(0)
        for _ in range(20):
            expected = expected_legal(now.frame, env.spec.num_actions)
            np.testing.assert_array_equal(now.legal[now.playing], expected[now.playing])
            now = env.step(env.spec.actions.random_moves(now.legal, rng))


@pytest.mark.parametrize("limit", [None, 3])
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("place", PLACES)
def test_masks_are_found_in_any_wrapper(place, mode, limit):
    assert_masks_are_used(config_of("gates", limit, place=place, mode=mode))


@pytest.mark.parametrize("place", ["method", "info", "listed info", "wrapper"])
@pytest.mark.parametrize("form", FORMS)
def test_every_form_of_mask_is_read(form, place):
    assert_masks_are_used(config_of("gates", place=place, form=form))


@pytest.mark.parametrize(
    "config",
    [
        *(config_of("joined", how=how) for how in ("tensor", "tensors", "by choice")),
        config_of("with_statistics"),
        pytest.param(config_of("in_processes"), marks=pytest.mark.slow),
    ],
    ids=lambda config: f"{config.id}{config.kwargs}",
)
def test_other_batches_of_masks_are_read(config):
    assert_masks_are_used(config)


@pytest.mark.parametrize("limit", [None, 1])
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("place", ["method", "info", "listed info", "wrapper"])
def test_truncations_keep_the_mask_of_their_final_state(place, mode, limit):
    # After a same-step autoreset, a method describes the next episode.
    is_known = "info" in place or mode != "SameStep" or limit
    with closing(make_env(config_of("limited", limit, place=place, mode=mode), 3)) as env:
        now, count = env.reset(0), 0
        for _ in range(8):
            playing, now = now.playing, env.step(env.spec.actions.first_legal(now.legal))
            for row in np.flatnonzero(now.truncated & playing):
                expected = expected_legal(now.final_frame[row], 3) & bool(is_known)
                np.testing.assert_array_equal(now.final_legal[row], expected)
                count += 1
    assert count > 0


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("place", ["method", "listed info", "inner wrapper"])
def test_single_view_plays_legal_actions_in_all_environments(place, mode):
    with closing(
        make_single(config_of("gates", place=place, form="concatenated", mode=mode))
    ) as env:
        for seed in range(4):
            (observation, info), is_over = env.reset(seed=seed), False
            while not is_over:
                first, second = np.split(info["action_mask"], [3])
                assert first.tolist() == expected_legal(observation, 3).tolist()
                action = np.array([first.argmax(), second.argmax()])
                observation, _, is_over, _, info = env.step(action)


@pytest.mark.parametrize(
    ("config", "message"),
    [
        (config_of("joined", how="only one"), "one mask for each of the 3 environments"),
        (config_of("forgetful"), "an action_mask was given earlier"),
        pytest.param(
            config_of("partly_in_processes"), "only some environments", marks=pytest.mark.slow
        ),
    ],
    ids=["short", "missing", "partly"],
)
def test_unusable_masks_are_reported(config, message):
    assert message in "\n".join(check_env(config, num_steps=10))


class Highest:
    def act(self, observation, legal, states):
        return 2 - legal[:, ::-1].argmax(axis=1)


def test_report_plays_a_legal_episode_of_a_simulator(tmp_path):
    config, path = config_of("gates", place="inner wrapper"), tmp_path / "episode.json"
    keep_strip(path, config, make_spec(config), 4, [0] * 50, 7, Highest())
    *moves, _ = json.loads(path.read_text())["positions"]
    assert len(moves) > 1
    for position in moves:
        number = int(float(position["board"].strip("[]")))
        assert position["move"] == f"action {1 if number % 3 == 2 else 2}"


def single():
    return Method(Gate())


def test_report_never_replays_an_illegal_action(tmp_path, caplog):
    config = config_of("single")
    with caplog.at_level(logging.WARNING):
        for action in range(3):  # one of them is forbidden at once
            keep_strip(tmp_path / "episode.json", config, make_spec(config), 0, [action], 7)
    assert caplog.text.count("move 0 is illegal") == len(caplog.records) == 1
