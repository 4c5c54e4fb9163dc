"""Initializes each started actor with its saved state and the addresses of its peers."""

import logging
import math
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from typing import Any

from muzero.checkpoint import Checkpoint, CheckpointError, CheckpointManager
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.data.dataset import Dataset
from muzero.learner import TrainingDiverged
from muzero.replay.episode import Segment
from muzero.replay.segment_block import SegmentBlock
from muzero.runtime.conversion import for_runtime
from muzero.runtime.fleet.actor_manager import (
    LEARNER,
    SERVER,
    SHARD,
    STORE,
    WORKER,
    ActorManager,
    ManagedActor,
)
from muzero.runtime.fleet.messages import ServerAddress, ShardAddress
from muzero.runtime.fleet.placement import Placement
from muzero.runtime.fleet.saving import (
    learner_state,
    shard_state,
    worker_incarnations,
    worker_state,
)
from muzero.runtime.fleet.scheduler import Scheduler
from muzero.runtime.fleet.tasks import ActorLost, Answer
from muzero.selfplay import BEGUN_ANEW

logger = logging.getLogger(__name__)

_RESTORE_SECONDS = 600.0  # restoring a large replay buffer is slow
_BLOCK_POSITIONS = 2_000  # few, because the supervisor is blocked while it reads them


class Roles:
    """Starts the fleet's actors and connects them to each other.

    Args:
        checkpoint: The checkpoint to resume from; None starts a new run.
        dataset: The recorded data for shards that start empty; None if there are none.
        log: Logs a message for the user.
        wait_for_save: Waits for a background save, and handles its failure.
        on_learner_done: Called with the learner step at which training has ended.
        on_learner_rewound: Called with the step from which a restarted learner continues.
        on_actor_lost: Called with each lost actor.
    """

    def __init__(
        self,
        config: Config,
        placement: Placement,
        checkpoint: Checkpoint | None,
        checkpoints: CheckpointManager,
        scheduler: Scheduler,
        *,
        dataset: Dataset | None = None,
        log: Callable[[str], None],
        wait_for_save: Callable[[], None],
        on_learner_done: Callable[[int], None],
        on_learner_rewound: Callable[[int], None],
        on_actor_lost: Callable[[ManagedActor], None],
    ) -> None:
        assert isinstance(config.runtime, RayRuntimeConfig)
        self._config = config
        self._runtime, self._dataset = config.runtime, dataset
        self._checkpoint, self._checkpoints, self._scheduler = checkpoint, checkpoints, scheduler
        self._log, self._on_learner_done = log, on_learner_done
        self._on_learner_rewound = on_learner_rewound
        self._on_actor_lost = on_actor_lost
        self._wait_for_save = wait_for_save
        self.num_workers = placement.first_workers
        """Target number of workers."""
        self.leaving: set[int] = set()
        """Indices of the workers that get no more leases, because they are about to be stopped."""
        self._last_incarnations = {} if checkpoint is None else worker_incarnations(checkpoint)
        self._has_started: set[int] = set()  # worker indices
        # Fractional requests could take a part of every GPU before the learner's replicas ask for
        # whole ones, so servers and workers with GPUs start after the learner.
        self._searchers_follow_learner = placement.gpus.server + placement.gpus.worker > 0.0
        self.actors = ActorManager(
            placement.make,
            live=self._run_actor,
            on_lost=self._on_lost,
            fatal=(TrainingDiverged,),
            max_failures=self._runtime.max_failures,
            seconds=self._runtime.deadline_seconds,
        )
        self._tickets: dict[int, tuple[str, Any]] = {}  # node and ticket of each inference server
        self.newest_version = -1
        """Highest version of any weights."""

    @property
    def store(self) -> Any:
        """The weight store's actor; None while there is none."""
        actor = self.actors.get(STORE)
        return None if actor is None else actor.handle

    def begin(self) -> None:
        """Starts all actors."""
        self.actors.add(STORE, 0)
        for index in range(self._runtime.num_replay_shards):
            self.actors.add(SHARD, index)
        self.actors.add(LEARNER, 0)
        if not self._searchers_follow_learner:
            self._add_searchers()

    def _add_searchers(self) -> None:
        if self._runtime.inference == "central":
            for index in range(self._runtime.num_inference_servers):
                self.actors.add(SERVER, index)
        for index in range(self.num_workers):
            self._add_worker(index)

    @property
    def can_work(self) -> bool:
        """Whether a shard, the weight store and any required inference server are running."""
        needs_server = self._runtime.inference == "central" and not self._tickets
        return bool(self.shards) and self.store is not None and not needs_server

    @property
    def shards(self) -> dict[int, ShardAddress]:
        """The running shards, by index."""
        return {
            actor.index: ShardAddress(actor.index, actor.incarnation, actor.handle)
            for actor in self.actors.serving(SHARD)
        }

    @property
    def servers(self) -> list[ServerAddress]:
        """The running inference servers."""
        return [
            ServerAddress(actor.index, actor.incarnation, actor.handle, *self._tickets[actor.index])
            for actor in self.actors.serving(SERVER)
        ]

    def set_workers(self, count: int) -> None:
        """Starts or stops workers to reach `count`. A worker stops only when it has no lease."""
        self.num_workers = count
        # Workers that are not running go first, because their node may be gone.
        workers = sorted(self.actors.all(WORKER), key=lambda actor: (not actor.serves, actor.index))
        taken = {actor.index for actor in workers}
        free = [index for index in range(count) if index not in taken]
        for index in free[: max(0, count - len(workers))]:
            self._log(f"search worker {index} joins")
            self._add_worker(index)
        self.leaving = set()
        for actor in workers[count:]:
            if actor.serves and actor.num_calls > 0:
                self.leaving.add(actor.index)
            else:
                self._log(f"search worker {actor.index} leaves")
                self._last_incarnations[actor.index] = actor.incarnation
                self.actors.remove(actor)

    def _add_worker(self, index: int) -> None:
        # Shards drop an insert as a duplicate unless its stamp is above all that they have seen
        # from this index, so incarnations continue after a removal and after a resume.
        self.actors.add(WORKER, index, incarnation=self._last_incarnations.get(index, -1) + 1)

    async def _run_actor(self, actor: ManagedActor) -> None:
        """Runs an actor's task, from the end of its constructor until it is lost."""
        if actor.role == SHARD:
            await self._fill_shard(actor)
        elif actor.role == LEARNER:
            await self._train(actor)
        elif actor.role == SERVER:
            await self._open_server(actor)
        elif actor.role == WORKER:
            await self._resume_games(actor)
        else:
            actor.serves = True
            if actor.role == STORE:
                self.announce_peers()

    async def _fill_shard(self, actor: ManagedActor) -> None:
        checkpoint, index, handle = self._newest_checkpoint(actor), actor.index, actor.handle
        since, arrays = 0, None
        if checkpoint is not None:
            arrays, meta = shard_state(checkpoint, index)
            since = meta["cut"] if meta["cut"] is not None else 0
            restored = handle.restore.remote(arrays, meta)
            await self._ask_long(actor, "restore its positions", restored)
        if not arrays:
            await self._load_recorded_data(actor)
        # On a resume, log entries after the checkpoint came from weights that no longer exist.
        recovered = handle.recover.remote(since if actor.incarnation > 0 else None)
        inserted = await self._ask_long(actor, "read its log", recovered)
        lost = self._scheduler.note_shard(index, inserted)
        if lost is not None:
            share = (
                f"; {lost:,} of its positions are lost" if lost else " with all of its positions"
            )
            self._log(f"{actor.name} is back{share}")
        actor.serves = True
        self.announce_peers()

    async def _load_recorded_data(self, actor: ManagedActor) -> None:
        """Sends a shard its part of the recorded data. Only this process needs the files."""
        if self._dataset is None:
            return
        count, handle = 0, actor.handle
        for block in _blocks(self._dataset.segments(actor.index, self._runtime.num_replay_shards)):
            await self._ask_long(actor, "store recorded data", handle.add_recorded.remote(block))
            count += block.num_sampled
        self._scheduler.limiter.record_prefill(count)
        self._log(f"{actor.name} holds {count:,} recorded positions")

    async def _train(self, actor: ManagedActor) -> None:
        handle, ask = actor.handle, self.actors.ask
        if self._searchers_follow_learner:
            self._searchers_follow_learner = False
            self._add_searchers()
        if actor.incarnation > 0:
            await self._note_published()
            if actor.handle is not handle:  # lost meanwhile
                return
        await self._ask_long(actor, "begin", self._begin_learner(actor))
        await ask(actor, "connect", self._connect(handle))
        actor.serves = True
        step = await ask(actor, "train", handle.run.remote(), seconds=math.inf)
        self._on_learner_done(step)

    async def _note_published(self) -> None:
        """Reads the latest published version, above which a restarted learner has to continue."""
        store = next(iter(self.actors.serving(STORE)), None)
        if store is not None:
            with suppress(ActorLost):
                version = store.handle.version.remote()
                version = await self.actors.ask(store, "report its version", version)
                self.newest_version = max(self.newest_version, -1 if version is None else version)

    def _begin_learner(self, actor: ManagedActor) -> Any:
        checkpoint, handle = self._newest_checkpoint(actor), actor.handle
        if checkpoint is None and actor.incarnation == 0:
            return handle.memory_bytes.remote()
        if checkpoint is None:
            self._log("No checkpoint found; restarting the learner from step 0.")
            self._on_learner_rewound(0)
            return handle.start_over.remote(self.newest_version)
        if actor.incarnation > 0:
            self._log(f"Restarting the learner from step {checkpoint.step}.")
            self._on_learner_rewound(checkpoint.step)
        tensors, meta = learner_state(checkpoint)
        offset = int(checkpoint.json("state")["version_offset"])
        return handle.restore.remote(
            tensors, meta, offset=offset, newest_version=self.newest_version
        )

    async def _resume_games(self, actor: ManagedActor) -> None:
        """Restores a worker's episodes in a resumed run. A restarted worker begins new ones."""
        checkpoint = None if actor.index in self._has_started else self._checkpoint
        self._has_started.add(actor.index)
        saved = None if checkpoint is None else worker_state(checkpoint, actor.index)
        if saved is not None:
            restored = actor.handle.restore.remote(*saved)
            lost_episodes = await self._ask_long(actor, "restore its episodes", restored)
            if lost_episodes is not None:
                self._log(BEGUN_ANEW % (actor.name, lost_episodes))
        actor.serves = True

    async def _open_server(self, actor: ManagedActor) -> None:
        ticket = actor.handle.ticket.remote()
        self._tickets[actor.index] = await self.actors.ask(actor, "open", ticket)
        actor.serves = True
        self.announce_peers()

    def _ask_long(self, actor: ManagedActor, what: str, reference: Any) -> Answer:
        return self.actors.ask(actor, what, reference, seconds=_RESTORE_SECONDS)

    def announce_peers(self) -> None:
        """Sends the current addresses to the learner, the servers and the store."""
        store = self.store
        if store is not None:
            for server in self.actors.serving(SERVER):
                server.handle.set_store.remote(store)
            store.set_servers.remote(self.servers)
        learner = self.actors.get(LEARNER)
        if learner is not None:
            self.actors.ask(learner, "connect", self._connect(learner.handle))

    def _connect(self, learner: Any) -> Any:
        return learner.set_peers.remote([*self.shards.values()], self.store)

    def _on_lost(self, actor: ManagedActor, reason: str) -> None:
        self._log(f"{actor.name} is lost: {reason.strip().splitlines()[-1]}")
        logger.debug("%s is lost: %s", actor.name, reason)
        if actor.role in (SHARD, SERVER):
            self.announce_peers()
        self._on_actor_lost(actor)

    def _newest_checkpoint(self, actor: ManagedActor) -> Checkpoint | None:
        """Returns the run's initial checkpoint, or the latest one for a restarted actor."""
        if actor.incarnation == 0:
            return self._checkpoint
        self._wait_for_save()
        try:
            if (newest := self._checkpoints.newest_valid()) is not None:
                return for_runtime(newest, self._config)
        except CheckpointError as error:
            self._log(str(error))
        # The run may have resumed from a checkpoint that is only partly intact.
        return self._checkpoint


def _blocks(segments: Iterable[Segment]) -> Iterator[SegmentBlock]:
    """Packs segments into messages of about `_BLOCK_POSITIONS` positions."""
    pending: list[Segment] = []
    size = 0
    for segment in segments:
        pending.append(segment)
        size += len(segment)
        if size >= _BLOCK_POSITIONS:
            yield SegmentBlock.of(pending)
            pending, size = [], 0
    if pending:
        yield SegmentBlock.of(pending)
