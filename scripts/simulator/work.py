"""The work of a simulated fleet: numbered positions without a network, or real learning."""

from dataclasses import replace

import numpy as np

from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.layouts.custom import CustomLayout
from muzero.replay.batch import Batch
from muzero.replay.imagined import imagined_dtype
from muzero.replay.recorder import Recorder
from muzero.replay.storage import RootPositions
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.seeds import Role, role_seed
from muzero.runtime.fleet.shard import ReplayShard
from muzero.runtime.hardware import num_workers
from muzero.selfplay import Totals
from reanalyze import Refreshed
from simulator.fleet import Played

MAX_NUMBER = 2**24
"""Positions and targets carry their numbers as float32."""
LAYOUT = CustomLayout(2)
"""A target's own number, and that of its stored position; 0 if it is imagined."""


class NumberedWork:
    """Records games of random lengths, and notes which positions and targets the learner gets.

    Args:
        game_length: The mean, including random openings. Lengths vary by a quarter either way.
    """

    def __init__(self, config: Config, game_length: float) -> None:
        self.spec = EnvSpec(
            name="numbered",
            frame_shape=(1,),
            frame_dtype=np.dtype(np.float32),
            num_actions=1,
            state_layout=LAYOUT,
        )
        self._selfplay = config.selfplay
        self._game_length = game_length
        self._rng = np.random.default_rng(config.seed)
        self._version = 0
        self._recorders = [
            Recorder(
                batch_size=config.selfplay.num_games,
                frame_shape=self.spec.frame_shape,
                frame_dtype=self.spec.frame_dtype,
                num_actions=1,
                segment_length=config.selfplay.segment_length,
                head=0,
                tail=config.segment_tail,
            )
            for _ in range(num_workers(config))
        ]
        self._moves_left = [self._lengths(config.selfplay.num_games) for _ in self._recorders]
        self.num_positions = 1
        self.num_targets = 1
        self.is_position_used = np.zeros(MAX_NUMBER, np.bool_)
        self.is_target_used = np.zeros(MAX_NUMBER, np.bool_)

    def _lengths(self, count: int) -> np.ndarray:
        rng = self._rng
        has_opening = rng.random(count) < self._selfplay.opening_fraction
        opening = has_opening * rng.uniform(0, self._selfplay.max_opening_moves, count)
        return np.maximum(self._game_length * rng.uniform(0.75, 1.25, count) - opening, 1).round()

    def publish(self, version: int) -> None:
        """Sets the version that new positions and targets carry."""
        self._version = version

    def play(self, worker: int, num_moves: int) -> Played:
        """Records new numbers in all games of a worker."""
        recorder = self._recorders[worker]
        left = self._moves_left[worker]
        zeros = np.zeros(len(left), np.int32)
        values = np.zeros(len(left), np.float32)
        ones = np.ones(len(left), np.bool_)
        segments = []
        for _ in range(num_moves):
            recorder.record(
                frame=self.num_positions + np.arange(len(left))[:, None],
                legal=ones[:, None],
                to_play=zeros,
                action=zeros,
                policy=values[:, None] + 1.0,
                has_policy=ones,
                root_value=values,
                version=self._version,
                sampled=ones,
            )
            self.num_positions += len(left)
            left -= 1
            ended = left == 0
            segments += recorder.outcome(
                reward=values,
                next_to_play=zeros,
                terminated=ended,
                truncated=~ones,
                final_frame=None,
                final_value=None,
            )
            if ended.any():
                left[ended] = self._lengths(ended.sum())
        return Played(segments, Totals(env_steps=num_moves * len(left)))

    def refresh(self, positions: RootPositions) -> Refreshed:
        """Returns a numbered target for each position."""
        records = np.zeros(len(positions.legal), imagined_dtype(LAYOUT, 1))
        records["state"][:, 0] = self.num_targets + np.arange(len(records))
        if positions.moves is not None:
            records["state"][:, 1] = positions.observation[:, 0]
        self.num_targets += len(records)
        return Refreshed(records["policy"], records["value"], self._version, imagined=records)

    def learn(self, batch: Batch, shard: ReplayShard) -> None:
        """Marks the numbers in the batch as used."""
        self.is_position_used[np.asarray(batch.observation).astype(np.intp)] = True
        if batch.imagined is not None:
            targets, sources = batch.imagined["state"].astype(np.intp).T
            self.is_target_used[targets] = True
            self.is_position_used[sources] = True


class RealWork:
    """Plays, reanalyzes and learns as a run does."""

    def __init__(self, config: Config) -> None:
        builder = Builder.of(config)
        self.spec = builder.spec
        self.learner = builder.learner()
        self._augmenter = builder.augmenter()
        self._refresher = builder.refresher()
        # A lease is computed when it starts, so all workers can share the newest model.
        simulations = config.selfplay.num_simulations or config.search.num_simulations
        self._model = builder.model(config.selfplay.num_games, simulations)
        self._workers = [
            builder.selfplay(model=self._model, seed=role_seed(config, Role.WORKER, index))
            for index in range(num_workers(config))
        ]

    def publish(self, version: int) -> None:
        """Loads the acting weights."""
        weights = self.learner.acting_weights()
        self._model.load(weights, version)
        if self._refresher is not None:
            self._refresher.model.load(weights, version)

    def play(self, worker: int, num_moves: int) -> Played:
        """Searches and makes moves in all games of a worker."""
        games = self._workers[worker]
        before = replace(games.totals)
        segments = [each for _ in range(num_moves) for each in games.play(self._model.version)]
        return Played(segments, Totals(env_steps=games.totals.env_steps - before.env_steps))

    def refresh(self, positions: RootPositions) -> Refreshed:
        """Searches the positions."""
        assert self._refresher is not None
        return self._refresher.refresh(positions)

    def learn(self, batch: Batch, shard: ReplayShard) -> None:
        """Takes a learner step."""
        report = self.learner.step(self._augmenter(batch) if self._augmenter else batch)
        if not report.skipped:
            shard.update_priorities([(batch.slot, batch.generation, report.priorities)])
