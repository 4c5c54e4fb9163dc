"""A run whose self-play finds chance searches its deterministic model only one move deep."""

from contextlib import closing
from copy import deepcopy

import gymnasium
import numpy as np
import pytest
import torch
from gymnasium import spaces

import muzero
from mcts import Search
from muzero.config.compose import Composer, compose
from muzero.config.store import load_config
from muzero.envs.interface import NO_CHANCE, with_interface
from muzero.inference.lookahead import Lookahead
from muzero.runtime.assembly.components import Builder
from muzero.runtime.fleet.messages import REANALYZE, SELFPLAY
from muzero.runtime.fleet.models import OwnModels
from muzero.runtime.fleet.shard import ReplayShard
from muzero.runtime.fleet.worker import SearchWorker
from muzero.runtime.revision import Revision, revise
from muzero.selfplay import Totals
from muzero.weights import to_arrays
from tests.grids.test_runs import weights
from tests.own_games.games import Game, codes
from tests.runtime.fleet.roles import FleetCalls, Store, lease, small, spec

SAFE_MOVES = 5


class Bridge(Game):
    """Seven of eight moves lose at once. A die decides the moves after five safe ones in a row."""

    action_space = spaces.Discrete(8)
    observation_space = codes(0, 1, 4, 4)

    def start(self):
        self.cell = 0

    def moves(self):
        return list(range(8))

    def play(self, action):
        if action and self.cell < SAFE_MOVES:
            return -1.0
        self.cell += 1 if self.cell < SAFE_MOVES else int(self.np_random.integers(1, 4))
        self.pass_turn()
        return 1.0 if self.cell >= 15 else None

    def see(self):
        return np.int8(np.arange(16) <= self.cell).reshape(4, 4)


gymnasium.register("Bridge-v0", Bridge)
RUN = (
    *("env=gym", f"env.id={__name__}:Bridge-v0", "logger.tensorboard=false", "seed=0"),
    *("selfplay.num_games=16", "search.num_simulations=16", "replay.min_size=64"),
    *("learner.batch_size=32", "learner.num_steps=50", "replay.samples_per_insert=4"),
    *("runtime.log_interval=10", "evaluation.games=2"),
    *("evaluation.opponents=[random]", "evaluation.interval=10", "evaluation.num_simulations=16"),
    "reanalyze.fresh_fraction=0.2",
    *("network.norm=batch", "learner.learning_rate=0.015"),  # it must cross within a few steps
)
SAMPLED = "reanalyze.positions=sampled selfplay.weights_interval=5"
GATEKEEPING = "gatekeeping.interval=5 gatekeeping.games=2 gatekeeping.threshold=0"
WARNING = "looks only one move ahead"


class Depths(muzero.Callback):
    """Collects self-play's mean search depths, and can stop at the first one that is 1."""

    def __init__(self, stops=False):
        self.stops, self.seen = stops, []

    def on_log(self, step, metrics):
        if "selfplay/search_depth" in metrics:
            self.seen.append(metrics["selfplay/search_depth"])
        return not (self.stops and 1.0 in self.seen)


@pytest.fixture
def limits(monkeypatch):
    """The depth limit of every search that begins in this process."""
    seen, begin, sigma = [], Search.begin, Lookahead.sigma

    def noting(search, *arguments, **options):
        seen.append(search.settings.max_depth)
        begin(search, *arguments, **options)

    def noting_lookahead(search, *arguments):
        seen.append(search.settings.max_depth)
        return sigma(search, *arguments)

    monkeypatch.setattr(Search, "begin", noting)
    monkeypatch.setattr(Lookahead, "sigma", noting_lookahead)
    return seen


@pytest.mark.parametrize(
    "settings",
    [
        pytest.param(f"runtime.overlap=false {GATEKEEPING}", marks=pytest.mark.medium, id="leases"),
        pytest.param(f"runtime.overlap=false {SAMPLED}", marks=pytest.mark.slow, id="sampled"),
        pytest.param(
            f"runtime.overlap=true {SAMPLED} reanalyze.prefetch=2",
            marks=pytest.mark.medium,
            id="overlap",
        ),
    ],
)
def test_late_chance_limits_every_search_and_resumes_exactly(settings, limits, tmp_path):
    command, depths = (*RUN, *settings.split()), Depths()
    whole = muzero.train(*command, f"run_dir={tmp_path / 'whole'}", callbacks=[depths])
    assert (whole.folder / "train.log").read_text().count(WARNING) == 1
    assert depths.seen[0] > 1.0 and depths.seen[-1] == 1.0
    assert load_config(whole.folder).search.max_depth == 1

    observation, info = Bridge().reset(seed=0)
    muzero.load_agent(whole.folder).act([observation], [info["action_mask"]], to_play=[0])
    assert set(limits[limits.index(1) :]) == {1}

    stop = Depths(stops=True)
    stopped = muzero.train(*command, f"run_dir={tmp_path / 'stopped'}", callbacks=[stop])
    assert len(stop.seen) < len(depths.seen)
    resumed = muzero.train(f"resume={stopped.folder}")
    torch.testing.assert_close(weights(resumed), weights(whole), rtol=0, atol=0)


@pytest.mark.parametrize(
    ("command", "recipe", "depth"),
    [
        ([], [], 1),
        ([], ["learner.num_unroll_steps=4", "search.max_depth=4"], 1),
        (["learner.num_unroll_steps=4", "search.max_depth=4"], [], 4),
        ([], ["learner.num_unroll_steps=4", "search.max_depth=3"], 3),
        (["search.max_depth=null"], [], None),
        (["evaluation.play_leaves=8"], [], None),
    ],
)
def test_only_an_explicit_depth_is_kept(command, recipe, depth):
    config = compose(["env=cartpole", *recipe, *command])
    config.env = with_interface(config.env, **{NO_CHANCE: []})
    config.explicit = Composer(command).explicit
    [warning] = revise(config, Totals(contradictions=100))
    assert config.search.max_depth == depth and (WARNING in warning) == (depth == 1)


def test_a_fleet_worker_continues_its_games_at_the_revised_depth(limits):
    config = small("reanalyze.fresh_fraction=0.5")
    store = Store(1, to_arrays(Builder.of(config).network().state_dict()))
    calls = FleetCalls(ReplayShard(config, spec(), 0, 1, 0))
    revision = Revision.of(config)._replace(max_depth=1)
    with closing(SearchWorker(deepcopy(config), 0, 0, calls, OwnModels())) as worker:
        worker.work(lease(SELFPLAY, store, amount=12))
        assert set(limits) == {None}

        limits.clear()
        moves, store.version = worker.state()[0]["0/moves"], 2
        assert worker.work(lease(REANALYZE, store, revision=revision)).searched > 0
        assert moves.any() and np.array_equal(worker.state()[0]["0/moves"], moves)
        assert worker.work(lease(SELFPLAY, store, amount=3, revision=revision)).version == 2
        assert set(limits) == {1}
