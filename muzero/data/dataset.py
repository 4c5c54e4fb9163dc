"""Streams all of a run's recorded data as episodes, and as segments for the replay buffer."""

import logging
import time
from collections.abc import Hashable, Iterator
from dataclasses import replace
from functools import cached_property
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING

from muzero.config.environments import GymConfig, OpenSpielConfig
from muzero.config.schema import Config
from muzero.data import checked
from muzero.data.accounting import Cause, InvalidRecord, Tally
from muzero.data.episode import Episode
from muzero.data.sources import Source, find_sources
from muzero.envs.base import EnvSpec
from muzero.replay.episode import Segment
from muzero.replay.segments import cut, head_length, tail_length

if TYPE_CHECKING:
    from muzero.data.board_game import BoardGame

logger = logging.getLogger(__name__)

SEGMENT_LENGTH = 1_000
"""Longer episodes are split. Self-play's shorter segments would only repeat more context."""
_NUM_AHEAD = 50
"""Records that are read after an invalid one, to see whether skipping would help."""
_PROGRESS_SECONDS = 10.0


class Dataset:
    """The data that `data.paths` names. Each iteration yields the same episodes in the same order.

    Args:
        reports: Whether this is a new run's check of its data. It logs warnings, and later passes
            reuse its games.
    """

    def __init__(self, config: Config, spec: EnvSpec, *, reports: bool = False) -> None:
        self._config, self._spec, self._reports = config, spec, reports
        self.tally = Tally()
        """The records of the latest pass over the files."""
        self.ignored_files: list[Path] = []
        """Files in listed directories that are not among `sources`."""

    @cached_property
    def sources(self) -> list[Source]:
        """The files, datasets and runs. They are found on first use: a resumed run needs none."""
        return find_sources(self._config.data.paths, Path(self._config.run_dir), self.ignored_files)

    def episodes(self, activity: str = "loading") -> Iterator[Episode]:
        """Yields the valid episodes, up to `data.max_steps`.

        Args:
            activity: Names the pass in progress messages.

        Raises:
            ValueError: A source does not fit the run, a record is invalid and `data.skip_invalid`
                is off, or there is no valid episode.
        """
        files, conversion = self._file_key(), self._conversion_key()
        limit = self._config.data.max_steps
        earlier = None if self._reports else checked.kept(files, limit)
        is_kept = (
            earlier is not None and conversion is not None and earlier.conversion == conversion
        )
        this = checked.CheckedData(files, limit, conversion if self._reports else None)
        logged = time.monotonic()
        for episode in earlier.episodes() if earlier and is_kept else self._read_all():
            this.add(episode)
            yield episode
            if time.monotonic() - logged > _PROGRESS_SECONDS:
                total = (
                    f"of {earlier.num_steps:,} steps" if earlier else f"steps, at {episode.where}"
                )
                logger.info("%s recorded data: %s %s", activity, f"{this.num_steps:,}", total)
                logged = time.monotonic()
        if self._reports:
            checked.keep(this)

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
        if shard == num_shards - 1:
            checked.keep(None)

    def _file_key(self) -> Hashable:
        stats = [(source, source.path.stat()) for source in self.sources if source.path.exists()]
        versions = tuple((source, stat.st_size, stat.st_mtime_ns) for source, stat in stats)
        return versions, repr(replace(self._config.data, max_steps=None))

    def _conversion_key(self) -> Hashable | None:
        """Returns what the episodes depend on; None unless they are games that must be replayed."""
        if any(source.format in ("minari", "run") for source in self.sources):
            return None
        # The interface only describes the game, and is still incomplete when the data are checked.
        env = replace(self._config.env, interface=None)
        return repr(env), self._config.targets.gamma, self._spec.actions

    def _read_all(self) -> Iterator[Episode]:
        data, num_steps = self._config.data, 0
        self.tally = tally = Tally()
        records = (each for source in self.sources for each in self._read(source))
        for record in records:
            if isinstance(record, InvalidRecord):
                tally.skip(record)
                # Replay buffers evict parts of episodes, and servers archive aborted games.
                if not data.skip_invalid and record.cause not in (Cause.FRAGMENT, Cause.UNPLAYED):
                    raise ValueError(f"{record}\n{self._advice(record, records)}")
                continue
            tally.use(record.where, record.changes)
            yield record
            num_steps += record.segment.count
            if data.max_steps is not None and num_steps >= data.max_steps:
                return
        if num_steps == 0:
            heading = f"data.paths={data.paths} holds no valid episode"
            raise ValueError("\n".join([heading, *tally.lines()]))

    def _advice(self, record: InvalidRecord, rest: Iterator[Episode | InvalidRecord]) -> str:
        """Says how common invalid records are, and suggests skipping them only if that helps."""
        tally = self.tally
        for other in islice(rest, _NUM_AHEAD):
            if isinstance(other, InvalidRecord):
                tally.skip(other)
            else:
                tally.use(other.where, other.changes)
        num_invalid = tally.skipped.total()
        count = f"Invalid: {num_invalid:,} of the first {num_invalid + tally.num_used:,} record(s)."
        if record.cause is Cause.DAMAGED and num_invalid > max(tally.num_used, 1):
            return (
                f"{count} Check that the data were recorded in the run's environment, and that "
                "games are SGF, PGN or one game per line."
            )
        if record.cause.suits_skipping and tally.num_used:
            return f"{count} To use only the others, set data.skip_invalid=true."
        return count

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

            return read_minari(
                path,
                env,
                self._spec,
                config.targets.gamma,
                warns=self._reports,
                clips_actions=config.data.clip_actions,
            )
        if not isinstance(env, OpenSpielConfig):
            raise ValueError(
                f"{path} is read as game records, which need an OpenSpiel game, but env.kind is "
                f"{env.kind}; choose the game with env=..., or give a Minari dataset or a run"
            )
        if source.format == "sgf":
            from muzero.data.sgf import read_sgf

            return read_sgf(path, self._board_game, config.data.komi_tolerance)
        if source.format == "pgn":
            from muzero.data.pgn import read_pgn

            return read_pgn(path, self._board_game, config.data.notation)
        from muzero.data.move_lists import read_move_lists

        return read_move_lists(path, self._board_game, config.data.notation)

    @cached_property
    def _board_game(self) -> "BoardGame":
        from muzero.data.board_game import BoardGame

        assert isinstance(self._config.env, OpenSpielConfig)
        return BoardGame(self._config.env, self._spec, self._config.targets.gamma)
