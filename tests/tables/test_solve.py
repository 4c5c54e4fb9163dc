"""`solve` claims only proofs that hold, can wait, keeps its time limit and checks its instance."""

from itertools import count, permutations

import gymnasium
import numpy as np
import pytest

import muzero
from muzero.envs.problems import Jobs, Knapsack
from muzero.evaluation.instance import Instance
from muzero.runtime.players import make_agent
from muzero.train.resolve.order import complete
from tests.grids.games import REST
from tests.tables.tasks import TOUR, LateTour
from tests.tables.test_runs import tour_length
from tests.train.commands import adapted
from tests.train.test_boards import builder


def untrained(*command):
    made = builder(" ".join([*command, "replay.min_size=100"]))
    return make_agent(made, made.network().state_dict(), 0, 64, 0)


@pytest.fixture(scope="module")
def agent():
    return untrained(*TOUR, "env.kwargs.num_cities=6")


@pytest.mark.parametrize("seed", range(4))
def test_proof_holds_if_the_reward_depends_on_the_path(agent, seed):
    env = LateTour(6)
    found = muzero.solve(agent, env, seconds=60, seed=seed)
    shortest = min(tour_length(env.cities, order) for order in permutations(range(1, 6)))
    assert found.is_optimal and -found.score == pytest.approx(shortest)


def test_chance_off_the_best_line_prevents_a_proof(agent):
    class Toll(LateTour):
        def step(self, action):
            self.total -= (self.at == 0 and action == 1) * (9 + self.np_random.random())
            return super().step(action)

    assert not muzero.solve(agent, Toll(6), seconds=60).is_optimal


@pytest.mark.parametrize(("shift", "delay", "limit"), [(-1, 0, 20), (2, 3, 20), (0, 0, 30)])
def test_solve_waits_where_that_is_best(shift, delay, limit):
    env = gymnasium.make("GridRest-v0", shift=shift, delay=delay, max_episode_steps=limit)
    found = muzero.solve(untrained(*REST), env, seconds=60)
    assert found.is_optimal and found.score == limit * (shift + 1) - delay - 1


def test_dead_ends_do_not_delay_the_first_episode():
    found = muzero.solve(untrained(*REST), seconds=1, clock=count(step=2).__next__)
    # One line tries the 5 actions of at most 17 positions, and another plays the episode.
    assert len(found.actions) == 20 and found.num_steps <= 5 * 17 + 20


@pytest.mark.parametrize(("task", "warns"), [("tests.tables.tasks:Late", True), ("muzero/", False)])
def test_new_run_warns_of_a_total_that_is_paid_at_the_end(task, warns, caplog):
    complete(adapted("env=gym", f"env.id={task}Tour-v0", "replay.min_size=100"))
    assert ("depends on the path" in caplog.text) == warns


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"citys": np.zeros((6, 2))}, r"needs the options \['cities'\]"),
        ({"cities": np.zeros((9, 2))}, r"num_cities=6 needs \(6, 2\).*env.kwargs"),
    ],
)
def test_invalid_instance_is_rejected(agent, options, message):
    with pytest.raises(ValueError, match=message):
        muzero.solve(agent, seconds=1, options=options)


def test_options_that_any_environment_does_not_read_are_reported(caplog):
    with pytest.raises(ValueError, match=r"\['lo'\], but looked for \['high', 'low'\]"):
        Instance(0, {"lo": 0.0}).checked_reset(gymnasium.make("CartPole-v1"))
    with pytest.raises(ValueError, match=r"did not read the options \['level'\]"):
        Instance(0, {"level": 1}).checked_reset(gymnasium.make("GridRest-v0"))
    Instance(0, {"low": 0, "high": 0, "name": "a"}).checked_reset(gymnasium.make("CartPole-v1"))
    assert "did not read the options ['name']" in caplog.text


@pytest.mark.parametrize(
    "copy", [dict, lambda x: {**x}, lambda x: x.copy(), lambda x: {"b": 0} | x]
)
def test_copied_options_count_as_read(copy):
    class Copying:
        def reset(self, seed, options):
            return copy(options)["a"], {}

    assert Instance(0, {"a": 7}).checked_reset(Copying())[0] == 7


def test_included_problems_take_an_instance():
    rows, _ = Knapsack(2).reset(options={"weights": [0.5, 1], "values": [0.25, 0]})
    assert rows[:, :2].tolist() == [[0.5, 0.25], [1, 0]]
    jobs = Jobs(1)
    jobs.reset(options={"duration": [3], "weight": [5], "deadline": [1]})
    assert jobs.step(0)[1] == -10


def test_instance_far_outside_the_bounds_gets_a_warning(agent, caplog):
    for scale in (1, 1_000):
        muzero.solve(agent, seconds=0.01, options={"cities": scale * np.eye(6, 2)})
        assert ("far outside the bounds" in caplog.text) == (scale > 1)
