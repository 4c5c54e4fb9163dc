"""Copies of Gymnasium environments step like the original, but do not know its future."""

import numpy as np
import pytest

from muzero.config.environments import GymConfig
from muzero.envs.gym.check_copies import check_copies
from muzero.envs.gym.compare_copies import global_generators_restored
from muzero.envs.registry import make_env, make_rules
from tests.envs.copyable_envs import config

SOURCES = ("np_random", "python", "legacy", "nested", "torch", "space", "global")


def started(settings, **options):
    env, rules = make_env(settings, 1), make_rules(settings, **options)
    env.reset(0)
    return env, rules, rules.copy(env.states([0])[0])


@pytest.mark.medium
@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("name", ["Coin", "SavedCoin"])
def test_copies_do_not_reveal_or_change_future_draws(name, source, monkeypatch):
    monkeypatch.setattr(
        "muzero.envs.gym.check_copies.ENOUGH_STEPS", 100
    )  # this state is slow to copy
    settings = config(name, kwargs={"source": source})
    env, rules, _ = started(settings)
    undisturbed, _, _ = started(settings)
    foreseen, real, expected = [], [], []
    for _ in range(60):
        foreseen.append(rules.play([rules.copy(env.states([0])[0])], [0]).reward[0])
        real.append(env.step(np.array([0])).reward[0])
        expected.append(undisturbed.step(np.array([0])).reward[0])
    assert np.mean(np.equal(foreseen, real)) < 0.85  # 5 standard deviations above chance
    assert 0.15 < np.mean(foreseen) < 0.85
    assert source == "global" or real == expected
    if source in ("np_random", "space", "global"):
        assert check_copies(settings, quick=True)


@pytest.mark.parametrize(
    "settings",
    [
        config("Walk"),
        config("SavedWalk"),
        config("limited_walk", action_repeat=3),
        config("PickledWalk"),
        config("Outer"),
        config("Nim", num_players=2),
        GymConfig(id="examples.sliding_puzzle:SlidingPuzzle-v0", name="puzzle"),
        GymConfig(id="CartPole-v1", name="c"),
        GymConfig(id="Pendulum-v1", name="p"),
    ],
    ids=lambda settings: settings.id,
)
def test_deterministic_copies_pass_the_check(settings):
    assert check_copies(settings, quick=True) is False


def test_deterministic_copies_that_know_a_deck_are_rejected():
    with pytest.raises(ValueError, match="would show it hidden information"):
        check_copies(config("Coin", kwargs={"source": "deck"}), quick=True)


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("LockedWalk", r"cannot copy LockedWalk with copy.deepcopy \(TypeError"),
        ("ForgetfulWalk", r"get_state\(\) and set_state\(\) does not behave like the original"),
        ("ShallowWalk", r"copy.deepcopy does not behave like the original"),
        ("stacked_saved_walk", r"a different observation.*including that of its wrappers"),
    ],
)
def test_faulty_copies_are_rejected_with_a_fix(name, message):
    with pytest.raises(ValueError, match=message + ".*search.dynamics=learned"):
        check_copies(config(name))


@pytest.mark.parametrize(
    ("name", "kwargs", "message"),
    [
        ("Timed", {"effect": "terminates"}, r"end of the episode.*not restore Timed\.time\)"),
        ("Timed", {"effect": "truncates"}, "end of the episode"),
        ("Timed", {"effect": "pays", "limit": 3_000, "length": 10}, "reward 1 .* was restored"),
        ("RestartingTimed", {}, "end of the episode in only one of them at step 400"),
        ("Door", {"effect": None}, "reward 1 instead of 0"),
    ],
)
def test_omitted_state_that_matters_late_is_rejected(name, kwargs, message):
    with pytest.raises(ValueError, match=message):
        check_copies(config(name, kwargs=kwargs, max_episode_steps=1_000))


def test_omitted_counter_without_an_effect_gets_a_warning(caplog):
    assert check_copies(config("Timed", kwargs={"effect": None, "length": 10})) is False
    assert "set_state() does not restore Timed.time. " in caplog.text


def test_spot_checks_find_an_error_that_random_play_misses():
    settings = config("Summit", max_episode_steps=100)
    check_copies(settings, quick=True)
    env, rules, _ = started(settings)
    env.spot_check(rules)
    with pytest.raises(ValueError, match=r"the reward \d+ instead of \d+ at step \d+ of the"):
        [env.step(np.array([1])) for _ in range(100)]


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("name", ["Coin", "SavedCoin"])
def test_spot_checks_pass_and_leave_random_events_unchanged(name, source, monkeypatch):
    monkeypatch.setattr("muzero.envs.gym.compare_copies.SPOT_CHECK_INTERVAL", 1)
    settings, rewards = config(name, kwargs={"source": source}, reward_scale=0.5), []
    for is_checked in (False, True):
        with global_generators_restored():
            env, rules, _ = started(settings)
            if is_checked:
                env.spot_check(rules)
            rewards.append([env.step(np.array([0])).reward[0] for _ in range(30)])
    assert rewards[0] == rewards[1]


def test_spot_checks_leave_the_outcomes_of_the_search_unchanged(monkeypatch):
    monkeypatch.setattr("muzero.envs.gym.compare_copies.SPOT_CHECK_INTERVAL", 1)
    cells = {False: [], True: []}
    for is_checked, found in cells.items():
        env, rules, _ = started(GymConfig(id="FrozenLake-v1", name="f"))
        if is_checked:
            env.spot_check(rules)
        for _ in range(30):
            env.step(np.array([3]))  # stays in the top row, which has no holes
            moves = rules.play([rules.copy(env.states([0])[0])], [3])
            found.append(rules.frames(moves.states).argmax())
    assert cells[False] == cells[True]


def test_spot_check_accepts_a_generator_that_the_step_creates(monkeypatch):
    monkeypatch.setattr("muzero.envs.gym.compare_copies.SPOT_CHECK_INTERVAL", 1)
    env, rules, _ = started(config("Coin", kwargs={"source": "space"}))
    env.spot_check(rules)
    for _ in range(20):
        env.states([0])[0].env.unwrapped.action_space._np_random = None
        env.step(np.array([0]))


@pytest.mark.medium
def test_mujoco_is_copied_exactly():
    pytest.importorskip("mujoco")
    assert check_copies(GymConfig(id="InvertedPendulum-v5", name="m"), quick=True) is False


def test_box2d_is_rejected():
    pytest.importorskip("Box2D")
    with pytest.raises(ValueError, match=r"LunarLander-v3.*get_state\(\) and set_state"):
        check_copies(GymConfig(id="LunarLander-v3", name="LunarLander-v3"))


@pytest.mark.parametrize("name", ["limited_walk", "limited_saved_walk"])
def test_copies_ignore_the_time_limit_and_leave_their_parent_unchanged(name):
    _, rules, state = started(config(name, reward_scale=0.5))
    path = [state]
    for _ in range(6):
        moves = rules.play([path[-1]], [1])
        assert not moves.truncated[0]
        path.append(moves.states[0])
    assert (path.pop(), moves.reward[0], moves.turn[0]) == (None, 0.5, 0)
    assert (8 * rules.frames(path[1:])[:, 0]).tolist() == [1, 2, 3, 4, 5]
    assert rules.frames(rules.play([state], [0]).states).tolist() == [[0.0]]


def test_sampled_outcomes_have_the_frequencies_of_the_environment():
    settings = GymConfig(id="FrozenLake-v1", name="f", stochastic=True)
    _, rules, state = started(settings, num_samples=300)
    afterstates = rules.act([state], [0]).states  # left: slips down to cell 4 with probability 1/3
    (probabilities,) = rules.probabilities(afterstates)
    assert np.count_nonzero(probabilities) == 2
    cells = rules.frames(rules.resolve(afterstates * 2, [0, 1]).states).argmax(1).tolist()
    found = dict(zip(cells, probabilities, strict=False))
    assert found == pytest.approx({0: 2 / 3, 4: 1 / 3}, abs=0.09)
