"""Initializes each started actor with its saved state and the addresses of its peers."""

import logging
import math
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from muzero.checkpoint import Checkpoint, CheckpointError, CheckpointManager
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.learner import TrainingDiverged
from muzero.runtime.fleet.actor_manager import (
    LEARNER,
    SERVER,
    SHARD,
    STORE,
    WORKER,
    Member,
    Members,
)
from muzero.runtime.fleet.messages import ServerAddress, ShardAddress
from muzero.runtime.fleet.placement import Placement
from muzero.runtime.fleet.saving import learner_state, shard_state, worker_state
from muzero.runtime.fleet.scheduler import Scheduler
from muzero.runtime.fleet.tasks import Answer, MemberLost
from muzero.selfplay import BEGUN_ANEW

logger = logging.getLogger(__name__)

_RESTORE_SECONDS = 600.0  # restoring a large replay buffer is slow


class Roles:
    """Starts the fleet's actors and connects them to each other.

    Args:
        checkpoint: The checkpoint to resume from; None starts a new run.
        log: Logs a message for the user.
        on_learner_done: Called with the learner step at which training has ended.
        on_learner_rewound: Called with the step from which a restarted learner continues.
        on_member_lost: Called with each lost actor.
    """

    def __init__(
        self,
        config: Config,
        placement: Placement,
        checkpoint: Checkpoint | None,
        checkpoints: CheckpointManager,
        scheduler: Scheduler,
        *,
        tell: Callable[[str], None],
        on_learner_done: Callable[[int], None],
        on_learner_rewound: Callable[[int], None],
        on_member_lost: Callable[[Member], None],
    ) -> None:
        assert isinstance(config.runtime, RayRuntimeConfig)
        self._runtime = config.runtime
        self._checkpoint, self._checkpoints, self._scheduler = checkpoint, checkpoints, scheduler
        self._tell, self._on_learner_done = tell, on_learner_done
        self._on_learner_rewound = on_learner_rewound
        self._on_member_lost = on_member_lost
        self.num_workers = placement.first_workers
        """Target number of workers."""
        # Fractional requests could take a part of every GPU before the learner's replicas ask for
        # whole ones, so servers and workers with GPUs start after the learner.
        self._searchers_follow_learner = placement.gpus.server + placement.gpus.worker > 0.0
        self.members = Members(
            placement.make,
            live=self._live,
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
        member = self.members.get(STORE)
        return None if member is None else member.actor

    def begin(self) -> None:
        """Starts all actors."""
        self.members.add(STORE, 0)
        for index in range(self._runtime.num_replay_shards):
            self.members.add(SHARD, index)
        self.members.add(LEARNER, 0)
        if not self._searchers_follow_learner:
            self._add_searchers()

    def _add_searchers(self) -> None:
        if self._runtime.inference == "central":
            for index in range(self._runtime.num_inference_servers):
                self.members.add(SERVER, index)
        for index in range(self.num_workers):
            self.members.add(WORKER, index)

    @property
    def can_work(self) -> bool:
        """Whether a shard, the weight store and any required inference server are running."""
        needs_server = self._runtime.inference == "central" and not self._tickets
        return bool(self.shards) and self.store is not None and not needs_server

    @property
    def shards(self) -> dict[int, ShardAddress]:
        """The running shards, by index."""
        return {
            member.index: ShardAddress(member.index, member.incarnation, member.actor)
            for member in self.members.serving(SHARD)
        }

    @property
    def servers(self) -> list[ServerAddress]:
        """The running inference servers."""
        return [
            ServerAddress(
                member.index, member.incarnation, member.actor, *self._tickets[member.index]
            )
            for member in self.members.serving(SERVER)
        ]

    def set_workers(self, count: int) -> None:
        """Starts or stops workers to reach `count`. A worker stops only when it has no lease."""
        self.num_workers = count
        workers = {member.index: member for member in self.members.all(WORKER)}
        for index in range(count):
            if index not in workers:
                self._tell(f"search worker {index} joins")
                self.members.add(WORKER, index)
        for index, member in workers.items():
            if index >= count and not (member.serves and member.num_calls > 0):
                self._tell(f"search worker {index} leaves")
                self.members.remove(member)

    async def _live(self, member: Member) -> None:
        """Runs an actor's task, from the end of its constructor until it is lost."""
        if member.role == SHARD:
            await self._fill_shard(member)
        elif member.role == LEARNER:
            await self._train(member)
        elif member.role == SERVER:
            await self._open_server(member)
        elif member.role == WORKER:
            await self._resume_games(member)
        else:
            member.serves = True
            if member.role == STORE:
                self.introduce()

    async def _fill_shard(self, member: Member) -> None:
        checkpoint, index, actor = self._newest_checkpoint(member), member.index, member.actor
        since = 0
        if checkpoint is not None:
            arrays, meta = shard_state(checkpoint, index)
            since = meta["cut"] if meta["cut"] is not None else 0
            restored = actor.restore.remote(arrays, meta)
            await self._ask_long(member, "restore its positions", restored)
        # On a resume, log entries after the checkpoint came from weights that no longer exist.
        recovered = actor.recover.remote(since if member.incarnation > 0 else None)
        inserted = await self._ask_long(member, "read its log", recovered)
        lost = self._scheduler.note_shard(index, inserted)
        if lost is not None:
            share = (
                f"; {lost:,} of its positions are lost" if lost else " with all of its positions"
            )
            self._tell(f"{member.name} is back{share}")
        member.serves = True
        self.introduce()

    async def _train(self, member: Member) -> None:
        actor, ask = member.actor, self.members.ask
        if self._searchers_follow_learner:
            self._searchers_follow_learner = False
            self._add_searchers()
        if member.incarnation > 0:
            await self._note_published()
            if member.actor is not actor:  # lost meanwhile
                return
        await self._ask_long(member, "begin", self._begin_learner(member))
        await ask(member, "connect", self._connect(actor))
        member.serves = True
        step = await ask(member, "train", actor.run.remote(), seconds=math.inf)
        self._on_learner_done(step)

    async def _note_published(self) -> None:
        """Reads the latest published version, above which a restarted learner has to continue."""
        store = next(iter(self.members.serving(STORE)), None)
        if store is not None:
            with suppress(MemberLost):
                version = store.actor.version.remote()
                version = await self.members.ask(store, "report its version", version)
                self.newest_version = max(self.newest_version, -1 if version is None else version)

    def _begin_learner(self, member: Member) -> Any:
        checkpoint, actor = self._newest_checkpoint(member), member.actor
        if checkpoint is None and member.incarnation == 0:
            return actor.memory_bytes.remote()
        if checkpoint is None:
            self._tell("No checkpoint found; restarting the learner from step 0.")
            self._on_learner_rewound(0)
            return actor.start_over.remote(self.newest_version)
        if member.incarnation > 0:
            self._tell(f"Restarting the learner from step {checkpoint.step}.")
            self._on_learner_rewound(checkpoint.step)
        tensors, meta = learner_state(checkpoint)
        offset = int(checkpoint.json("state")["version_offset"])
        return actor.restore.remote(
            tensors, meta, offset=offset, newest_version=self.newest_version
        )

    async def _resume_games(self, member: Member) -> None:
        """Restores a worker's episodes in a resumed run. A restarted worker begins new ones."""
        checkpoint = self._checkpoint if member.incarnation == 0 else None
        saved = None if checkpoint is None else worker_state(checkpoint, member.index)
        if saved is not None:
            restored = member.actor.restore.remote(*saved)
            lost_episodes = await self._ask_long(member, "restore its episodes", restored)
            if lost_episodes is not None:
                self._tell(BEGUN_ANEW % (member.name, lost_episodes))
        member.serves = True

    async def _open_server(self, member: Member) -> None:
        ticket = member.actor.ticket.remote()
        self._tickets[member.index] = await self.members.ask(member, "open", ticket)
        member.serves = True
        self.introduce()

    def _ask_long(self, member: Member, what: str, reference: Any) -> Answer:
        return self.members.ask(member, what, reference, seconds=_RESTORE_SECONDS)

    def introduce(self) -> None:
        """Sends the current addresses to the learner, the servers and the store."""
        store = self.store
        if store is not None:
            for server in self.members.serving(SERVER):
                server.actor.set_store.remote(store)
            store.set_servers.remote(self.servers)
        learner = self.members.get(LEARNER)
        if learner is not None:
            self.members.ask(learner, "connect", self._connect(learner.actor))

    def _connect(self, learner: Any) -> Any:
        return learner.meet.remote([*self.shards.values()], self.store)

    def _on_lost(self, member: Member, reason: str) -> None:
        self._tell(f"{member.name} is lost: {reason.strip().splitlines()[-1]}")
        logger.debug("%s is lost: %s", member.name, reason)
        if member.role in (SHARD, SERVER):
            self.introduce()
        self._on_member_lost(member)

    def _newest_checkpoint(self, member: Member) -> Checkpoint | None:
        """Returns the run's initial checkpoint, or the latest one for a restarted actor."""
        if member.incarnation == 0:
            return self._checkpoint
        try:
            self._checkpoints.wait()
        # a background save failed; earlier checkpoints still exist
        except CheckpointError as error:
            self._tell(str(error))
        try:
            return self._checkpoints.newest_valid()
        except CheckpointError as error:
            self._tell(str(error))
            return self._checkpoint
