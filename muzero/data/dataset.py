"""Streams all of a run's recorded data as episodes, and as segments for the replay buffer."""

import logging
import time
from collections.abc import Iterator
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

from muzero.config.environments import GymConfig, OpenSpielConfig
from muzero.config.schema import Config
from muzero.data.episode import Episode, InvalidRecord
from muzero.data.sources import Source, find_sources
from muzero.envs.base import EnvSpec
from muzero.replay.episode import Segment
from muzero.replay.segments import cut, head_length, tail_length

if TYPE_CHECKING:
    from muzero.data.board_game import BoardGame

logger = logging.getLogger(__name__)

SEGMENT_LENGTH = 1_000
"""Longer episodes are split. Self-play's shorter segments would only repeat more context."""
_MAX_WARNINGS = 20
_PROGRESS_SECONDS = 10.0


class Dataset:
    """The data that `data.paths` names. Each iteration reads the files again, in the same order.

    Args:
        reports: Whether to log skipped records and other warnings. Only one pass should.
    """

    def __init__(self, config: Config, spec: EnvSpec, *, reports: bool = False) -> None:
        self._config, self._spec, self._reports = config, spec, reports
        self.num_skipped = 0
        """Invalid records in the latest pass."""

    @cached_property
    def sources(self) -> list[Source]:
        """The files, datasets and runs. They are found on first use: a resumed run needs none."""
        return find_sources(self._config.data.paths, Path(self._config.run_dir))

    def episodes(self) -> Iterator[Episode]:
        """Yields the valid episodes, up to `data.max_steps`.

        Raises:
            ValueError: A source does not fit the run, a record is invalid and `data.skip_invalid`
                is off, or there is no valid episode.
        """
        num_steps = self.num_skipped = 0
        limit, logged = self._config.data.max_steps, time.monotonic()
        for record in (each for source in self.sources for each in self._read(source)):
            if isinstance(record, InvalidRecord):
                self._skip(record)
                continue
            yield record
            num_steps += record.segment.count
            if limit is not None and num_steps >= limit:
                return
            if time.monotonic() - logged > _PROGRESS_SECONDS:
                logger.info("recorded data: read %s steps so far", f"{num_steps:,}")
                logged = time.monotonic()
        if num_steps == 0:
            raise ValueError(f"data.paths={self._config.data.paths} holds no valid episode")

    def split(self, episode: Episode) -> Iterator[Segment]:
        """Yields the segments in which the replay buffer stores an episode."""
        config, whole = self._config, episode.segment
        head = head_length(self._spec.num_stacked_frames)
        tail = tail_length(config.learner.num_unroll_steps, config.targets.td_steps)
        end = whole.first + whole.count
        for start in range(whole.first, end, SEGMENT_LENGTH):
            yield cut(whole, start, min(start + SEGMENT_LENGTH, end), head=head, tail=tail)

    def segments(self, shard: int = 0, num_shards: int = 1) -> Iterator[Segment]:
        """Yields the segments of one replay shard. Each segment goes to the emptiest shard.

        Raises:
            ValueError: As `episodes` does, and before a segment would evict another.
        """
        sizes, capacity = [0] * num_shards, self._config.replay.capacity
        for episode in self.episodes():
            for segment in self.split(episode):
                index = sizes.index(min(sizes))
                sizes[index] += len(segment)
                if sizes[index] > capacity // num_shards:
                    raise ValueError(
                        f"the recorded data do not fit replay.capacity={capacity}; raise it"
                    )
                if index == shard:
                    yield segment

    def _skip(self, record: InvalidRecord) -> None:
        if not self._config.data.skip_invalid:
            raise ValueError(f"{record}\n(data.skip_invalid=true skips such records)")
        self.num_skipped += 1
        if self._reports and self.num_skipped <= _MAX_WARNINGS:
            is_last = self.num_skipped == _MAX_WARNINGS
            logger.warning("skipped %s%s", record, "; further ones are only counted" * is_last)

    def _read(self, source: Source) -> Iterator[Episode | InvalidRecord]:
        # Each reader imports its own environment library.
        config, env, path = self._config, self._config.env, source.path
        if source.format == "run":
            from muzero.data.stored_games import read_stored_games

            return read_stored_games(path, env, self._spec)
        if source.format == "minari":
            if not isinstance(env, GymConfig):
                raise ValueError(
                    f"{path} is a Minari dataset, which needs a Gymnasium environment, but "
                    f"env.kind is {env.kind}; use env=gym env.id=..."
                )
            from muzero.data.minari_datasets import read_minari

            return read_minari(path, env, self._spec, config.targets.gamma, warns=self._reports)
        if not isinstance(env, OpenSpielConfig):
            raise ValueError(
                f"{path} is read as game records, which need an OpenSpiel game, but env.kind is "
                f"{env.kind}; choose the game with env=..., or give a Minari dataset or a run"
            )
        if source.format == "sgf":
            from muzero.data.sgf import read_sgf

            return read_sgf(path, self._board_game, config.data.komi_tolerance)
        from muzero.data.move_lists import read_move_lists

        return read_move_lists(path, self._board_game, config.data.notation)

    @cached_property
    def _board_game(self) -> "BoardGame":
        from muzero.data.board_game import BoardGame

        assert isinstance(self._config.env, OpenSpielConfig)
        return BoardGame(self._config.env, self._spec, self._config.targets.gamma)
