"""Saves and evaluates a fleet without pausing it.

Shards and workers are saved before the learner, so no position in a checkpoint comes from weights
newer than the checkpoint's. The parts are those of a local run. Further shards and workers get
numbered parts, such as `replay_1` and `selfplay_1`, up to `SAVED_WORKERS`.
"""

import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict
from typing import Any

from muzero.checkpoint import Checkpoint, CheckpointError, CheckpointManager, Part
from muzero.config.schema import Config
from muzero.migration.settings import with_version
from muzero.runtime.best_episode import RECORD_PART
from muzero.runtime.conversion import part_name
from muzero.runtime.fleet.actor_manager import LEARNER, SHARD, WORKER, ActorManager, ManagedActor
from muzero.runtime.fleet.messages import SAVED_WORKERS
from muzero.runtime.fleet.tasks import ActorLost, Answer, begin
from muzero.runtime.fleet.training import Snapshot
from muzero.runtime.periodic_evaluation.outcomes import Evaluations
from muzero.runtime.saved_games import without_episodes
from muzero.selfplay import Totals
from muzero.weights import Arrays, to_arrays, to_tensors

_SNAPSHOT_SECONDS = 60.0
_LAST_SECONDS = 600.0  # for the last checkpoint
_LONGEST_DELAY = 60.0  # between attempts to write a checkpoint, as on a full disk


def learner_state(checkpoint: Checkpoint) -> tuple[Arrays, dict[str, Any]]:
    """Returns the learner's state in a checkpoint."""
    return to_arrays(checkpoint.tensors("learner")), checkpoint.json("learner_state")


def shard_state(checkpoint: Checkpoint, index: int) -> tuple[Arrays | None, dict[str, Any]]:
    """Returns a shard's state in a checkpoint."""
    name = part_name("replay", index)
    arrays = checkpoint.arrays(name) if name in checkpoint.parts else None
    return arrays, checkpoint.json(part_name("replay_state", index))


def worker_incarnations(checkpoint: Checkpoint) -> dict[int, int]:
    """Returns the latest incarnation of each worker from which a saved shard got an insert."""
    latest: dict[int, int] = {}
    for name in checkpoint.parts:
        if name.startswith("replay_state"):
            for worker, (incarnation, _) in checkpoint.json(name)["newest"].items():
                latest[int(worker)] = max(incarnation, latest.get(int(worker), 0))
    return latest


def worker_state(checkpoint: Checkpoint, index: int) -> tuple[Arrays, dict[str, Any]] | None:
    """Returns a worker's unfinished episodes in a checkpoint; None if it has no such worker."""
    name = part_name("selfplay", index)
    if name not in checkpoint.parts:
        return None
    return checkpoint.arrays(name), checkpoint.json(part_name("selfplay_state", index))


class Saver:
    """Saves checkpoints and evaluates their weights, so the best result always has a checkpoint.

    Args:
        state: Returns the supervisor's part of a checkpoint.
        own_parts: Returns its other parts, whose weights must be no newer than the learner's.
        log: Logs a message for the user.
    """

    def __init__(
        self,
        config: Config,
        actors: ActorManager,
        checkpoints: CheckpointManager,
        evaluations: Evaluations,
        *,
        state: Callable[[], dict[str, Any]],
        own_parts: Callable[[], dict[str, Part]],
        log: Callable[[str], None],
    ) -> None:
        self._config, self._actors, self._checkpoints = config, actors, checkpoints
        self._state, self._own_parts, self._log = state, own_parts, log
        self.is_collecting = False
        """Whether the roles' states are being collected."""
        self._has_lost = False  # the learner or a shard, during the collection
        self._evaluates = False
        self._is_due = self._is_regular_due = False
        self._is_interim = False  # of the checkpoint in progress
        self._retry_at = self._delay = 0.0
        # The latest JSON of each saved worker's groups, which outlasts the worker.
        self._games: dict[int, list[dict[str, Any]]] = {}
        self._logs_to_forget: dict[int, int] | None = None
        self._outcomes: list[dict[str, float]] = []
        self._has_saved = False  # a checkpoint was taken since this was reset
        self._failure: CheckpointError | None = None  # of the newest save
        # The best episode of the workers that are not saved.
        self._record: list[dict[str, Any]] = []
        self.saved_step = -1
        self.evaluations = evaluations

    def begin(self, *, evaluates: bool, interim: bool = False) -> None:
        """Requests a checkpoint, and optionally an evaluation of it.

        It stays due until it is written. `poll` starts it if that is not possible now, and again if
        it fails.
        """
        self._evaluates |= evaluates
        self._make_due(interim=interim)
        self._start()

    def _make_due(self, *, interim: bool) -> None:
        self._is_due = True
        self._is_regular_due |= not interim

    def _start(self) -> None:
        """Starts collecting the states if a checkpoint is due and possible."""
        is_busy = self.is_collecting or self._checkpoints.is_writing
        if not self._is_due or is_busy or self._actors.get(LEARNER) is None:
            return
        self.wait()
        if time.monotonic() < self._retry_at:
            return
        if len(self._actors.serving(SHARD)) < len(self._actors.all(SHARD)):
            return  # an incomplete buffer would be worse than the previous checkpoint
        self.is_collecting, self._has_lost = True, False
        self._is_interim = not self._is_regular_due
        self._is_due = self._is_regular_due = False
        begin(self._collect())

    def poll(self) -> None:
        """Handles a finished save or evaluation, and starts a postponed checkpoint."""
        if self._checkpoints.is_writing:  # marking the best checkpoint would block
            return
        self.wait()
        if (found := self.evaluations.take()) is not None:
            self._outcomes.append(found)
        self._start()

    def finish(
        self, poll_fleet: Callable[[], None], *, stops: Callable[[], bool], interim: bool = False
    ) -> None:
        """Saves and evaluates the final weights, calling `poll_fleet` to keep the fleet running.

        Evaluations can be slow, so the checkpoint is saved first. Once `stops` returns True, they
        are left to the resumed run. Their results are saved too.

        Raises:
            CheckpointError: The checkpoint cannot be saved.
        """
        self._save_all(poll_fleet)
        self._evaluates = False
        evaluates = self._config.evaluation.games > 0 and not stops()
        self._save_last(poll_fleet, evaluates=evaluates, interim=interim)
        while self.evaluations.due and not stops():
            poll_fleet()
        for step in self.evaluations.due:
            self._log(f"the evaluation of learner step {step} is left to the resumed run")
        if self.evaluations.has_news:
            self.saved_step = -1
            self._save_last(poll_fleet, evaluates=False, interim=interim)

    @property
    def num_outcomes(self) -> int:
        """Number of finished evaluations that `take_evaluation` has not returned yet."""
        return len(self._outcomes)

    def take_evaluation(self) -> dict[str, float] | None:
        """Returns the metrics of the oldest finished evaluation, or None if there is none."""
        return self._outcomes.pop(0) if self._outcomes else None

    def note_lost(self, actor: ManagedActor) -> None:
        """Records a lost actor, which may invalidate the checkpoint in progress."""
        self._has_lost |= actor.role in (LEARNER, SHARD)

    def restore(self, checkpoint: Checkpoint) -> None:
        """Restores the evaluations' state, and what outlasts the workers, from a checkpoint."""
        self.evaluations.restore(checkpoint.json("state")["saver"], checkpoint)
        if RECORD_PART in checkpoint.parts:
            self._record = checkpoint.json(RECORD_PART)["groups"]
        for index in range(SAVED_WORKERS):
            if (name := part_name("selfplay_state", index)) in checkpoint.parts:
                self._games[index] = checkpoint.json(name)["groups"]

    async def _collect(self) -> None:
        """Collects the states of all roles, the learner's last, and saves them."""
        try:
            snapshot, parts, logs = await self._states()
        except ActorLost:
            self._log("Postponing a checkpoint, because a role was lost while it was being taken.")
            self._make_due(interim=self._is_interim)
            return
        finally:
            self.is_collecting = False
        self._save(snapshot, parts, logs)

    async def _states(self) -> tuple[Snapshot, dict[str, Part], dict[int, int]]:
        """Returns the learner's state, the other parts, and each shard's next log file number.

        Raises:
            ActorLost: A shard or the learner was lost. A lost worker only costs its episodes.
        """
        parts: dict[str, Part] = {}
        logs: dict[int, int] = {}
        shards, workers = (
            [(actor.index, self._ask_state(actor)) for actor in self._actors.serving(role)]
            for role in (SHARD, WORKER)
        )
        for index, answer in shards:
            arrays, state = await answer
            if arrays:
                parts[part_name("replay", index)] = arrays
            parts[part_name("replay_state", index)] = state
            if state["cut"] is not None:
                logs[index] = state["cut"]
        for index, answer in workers:
            with suppress(ActorLost):
                arrays, state = await answer
                if index < SAVED_WORKERS:
                    parts[part_name("selfplay", index)] = arrays
                    parts[part_name("selfplay_state", index)] = state
                    self._games[index] = state["groups"]
                else:
                    records = [*self._record, *state["groups"]]
                    self._record = sorted(records, key=lambda x: x["best_episode"]["best"][0])[-1:]
        parts = self._lost_workers(parts) | parts
        if self._record:
            parts[RECORD_PART] = {"groups": self._record}
        learner = self._actors.get(LEARNER)
        if self._has_lost or learner is None:
            raise ActorLost
        parts |= self._own_parts()
        reference = learner.handle.snapshot.remote(_SNAPSHOT_SECONDS)
        snapshot: Snapshot = await self._actors.ask(
            learner, "return its state", reference, seconds=2 * _SNAPSHOT_SECONDS
        )
        if self._has_lost:
            raise ActorLost
        return snapshot, parts, logs

    def _lost_workers(self, parts: dict[str, Part]) -> dict[str, Part]:
        """Returns the league and the best episode of the saved workers that `parts` lacks."""
        lost: dict[str, Part] = {}
        for index, groups in self._games.items():
            if part_name("selfplay", index) not in parts:
                lasting = [
                    without_episodes(each, self._config, Totals(**each["totals"]), index, number)
                    for number, each in enumerate(groups)
                ]
                lost[part_name("selfplay", index)] = {}
                lost[part_name("selfplay_state", index)] = {"groups": lasting}
        return lost

    def _ask_state(self, actor: ManagedActor) -> Answer:
        is_saved = actor.role == SHARD or actor.index < SAVED_WORKERS
        method = actor.handle.state if is_saved else actor.handle.records
        return self._actors.ask(actor, "return its state", method.remote())

    def _save(self, snapshot: Snapshot, parts: dict[str, Part], logs: dict[int, int]) -> None:
        self._has_saved = True
        if snapshot.problem is not None:
            self._fail(CheckpointError(f"no checkpoint is written, because {snapshot.problem}"))
            return
        step, evaluations = snapshot.step, self.evaluations
        if self._evaluates and step not in (evaluations.newest_step, *evaluations.due):
            self._evaluates = False
            evaluations.begin(step, snapshot.acting)
            self.saved_step = -1  # save again if needed, to record the evaluation
        if step != self.saved_step or self._is_interim:
            state = {**self._state(), "saver": evaluations.state()}
            parts |= {
                "learner": to_tensors(snapshot.tensors),
                "learner_state": snapshot.meta,
                "acting": to_tensors(snapshot.acting),
                "state": {**state, "version_offset": snapshot.version_offset},
                "config": with_version(asdict(self._config)),
                **evaluations.parts(),
            }
            self._checkpoints.save(step, parts, background=True, interim=self._is_interim)
            self.saved_step = -1 if self._is_interim else step
            self._logs_to_forget = logs
            self._failure, evaluations.has_news = None, False

    def wait(self) -> None:
        """Waits for a background save. A failure is logged, and older checkpoints remain intact."""
        logs, self._logs_to_forget = self._logs_to_forget, None
        if logs is None:
            return
        try:
            self._checkpoints.wait()
        except CheckpointError as error:
            self._fail(error)
            return
        self._delay = 0.0
        for actor in self._actors.serving(SHARD):
            if actor.index in logs:
                actor.handle.forget_before.remote(logs[actor.index])

    def _fail(self, error: CheckpointError) -> None:
        """Makes the checkpoint due again: at once, and after further failures with a back-off."""
        self._log(str(error))
        self.saved_step, self._failure = -1, error
        self._make_due(interim=self._is_interim)
        self._retry_at = time.monotonic() + self._delay
        self._delay = min(2.0 * self._delay + 1.0, _LONGEST_DELAY)

    def _save_last(self, poll_fleet: Callable[[], None], *, evaluates: bool, interim: bool) -> None:
        """Saves a checkpoint, first waiting for the restart of any lost role that it needs."""
        deadline = time.monotonic() + _LAST_SECONDS
        self._has_saved = False
        while not self._has_saved:
            if not self.is_collecting:
                self._retry_at = 0.0
                self.begin(evaluates=evaluates, interim=interim)
            self._poll_until(deadline, poll_fleet)
        self.wait()
        if self._failure is not None:
            raise self._failure

    def _save_all(self, poll_fleet: Callable[[], None]) -> None:
        """Waits until the states for the checkpoint in progress have been collected."""
        deadline = time.monotonic() + _LAST_SECONDS
        while self.is_collecting:
            self._poll_until(deadline, poll_fleet)

    def _poll_until(self, deadline: float, poll_fleet: Callable[[], None]) -> None:
        if time.monotonic() > deadline:
            raise CheckpointError(
                f"the last checkpoint is not done after {_LAST_SECONDS:.0f} s; resume from the "
                "newest one"
            )
        poll_fleet()
