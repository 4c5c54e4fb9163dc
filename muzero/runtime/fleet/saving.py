"""Checkpoints and evaluations of a running fleet: neither stops it.

Shards and workers are cut before the learner, so that no position in a checkpoint was played by weights that are newer than the
checkpoint's own. Parts are those of a local run; of further shards and workers they are numbered: `replay_1`, `selfplay_1`.
"""

import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict
from typing import Any

from muzero.checkpoint import Checkpoint, CheckpointError, CheckpointManager, Part
from muzero.config.schema import Config
from muzero.runtime.fleet.members import LEARNER, SHARD, WORKER, Member, Members
from muzero.runtime.fleet.tasks import Answer, MemberLost, begin
from muzero.runtime.fleet.training import Snapshot
from muzero.runtime.periodic_evaluation.outcomes import Evaluations
from muzero.weights import Arrays, to_arrays, to_tensors

_SNAPSHOT_SECONDS = 60.0
_LAST_SECONDS = 600.0  # for the last checkpoint


def part_name(name: str, index: int) -> str:
    """Name of a part of the shard or worker `index`."""
    return name if index == 0 else f"{name}_{index}"


def learner_state(checkpoint: Checkpoint) -> tuple[Arrays, dict[str, Any]]:
    """The learner's state in a checkpoint."""
    return to_arrays(checkpoint.tensors("learner")), checkpoint.json("learner_state")


def check_shards(checkpoint: Checkpoint, count: int) -> None:
    """Refuse a checkpoint of another number of replay shards than a run is to have.

    Raises:
        ValueError: Some would be without a state, or some states without a shard.
    """
    saved = sum(name.startswith("replay_state") for name in checkpoint.parts)
    if saved != count:
        raise ValueError(
            f"runtime.num_replay_shards={count}, but the run has saved {saved}, and their number cannot change when it is "
            f"resumed; set it to {saved}"
        )


def shard_state(checkpoint: Checkpoint, index: int) -> tuple[Arrays | None, dict[str, Any]]:
    """A shard's state in a checkpoint."""
    name = part_name("replay", index)
    arrays = checkpoint.arrays(name) if name in checkpoint.parts else None
    return arrays, checkpoint.json(part_name("replay_state", index))


def worker_state(checkpoint: Checkpoint, index: int) -> tuple[Arrays, dict[str, Any]] | None:
    """A worker's running games in a checkpoint; None if there are none of this index."""
    name = part_name("selfplay", index)
    if name not in checkpoint.parts:
        return None
    return checkpoint.arrays(name), checkpoint.json(part_name("selfplay_state", index))


class Saver:
    """Cuts, saves and evaluates. What is evaluated is a checkpoint's weights, so the best checkpoint is the best evaluation.

    Args:
        state: Gives the supervisor's own part of a checkpoint.
        gatekeeping: Gives the parts of gatekeeping, whose weights must be no newer than the learner's.
        tell: Says something to the user.
    """

    def __init__(
        self,
        config: Config,
        members: Members,
        checkpoints: CheckpointManager,
        evaluations: Evaluations,
        *,
        state: Callable[[], dict[str, Any]],
        gatekeeping: Callable[[], dict[str, Part]],
        tell: Callable[[str], None],
    ) -> None:
        self._config, self._members, self._checkpoints = config, members, checkpoints
        self._state, self._gatekeeping, self._tell = state, gatekeeping, tell
        self.is_collecting = False
        """Whether roles are being asked for their states."""
        self._has_lost = False  # a role that a checkpoint cannot do without, while it is collected
        self._evaluates = False
        self._logs_to_forget: dict[int, int] | None = None
        self._outcomes: list[dict[str, float]] = []
        self._has_cut = False  # since it was set back
        self._failure: CheckpointError | None = None  # of the newest save
        self.saved_step = -1
        self.evaluations = evaluations

    def begin(self, *, evaluates: bool) -> None:
        """Begin a checkpoint, and an evaluation of its weights; one at a time."""
        self._evaluates |= evaluates
        if self.is_collecting or self._members.get(LEARNER) is None:
            return
        if len(self._members.serving(SHARD)) < len(self._members.all(SHARD)):
            return  # without all of the replay it would be worse than the one before
        self.is_collecting, self._has_lost = True, False
        begin(self._collect())

    def poll(self) -> None:
        """Look whether a save or an evaluation has come to its end."""
        if self._checkpoints.is_writing:  # whoever marks a checkpoint would have to wait
            return
        if self._logs_to_forget is not None:
            logs, self._logs_to_forget = self._logs_to_forget, None
            if self._wait():
                for member in self._members.serving(SHARD):
                    if member.index in logs:
                        member.actor.forget_before.remote(logs[member.index])
        if (found := self.evaluations.take()) is not None:
            self._outcomes.append(found)

    def finish(self, turn: Callable[[], None], *, stops: Callable[[], bool]) -> None:
        """Make the last checkpoint, and evaluate it; `turn` keeps the fleet going meanwhile.

        Evaluations may take long: the checkpoint comes first, and once `stops` says so they are left to the resumed run. What they
        find is saved as well.

        Raises:
            CheckpointError: It cannot be saved.
        """
        self._save_all(turn)
        self._evaluates = False
        self._save_last(turn, evaluates=self._config.evaluation.games > 0 and not stops())
        while self.evaluations.due and not stops():
            turn()
        for step in self.evaluations.due:
            self._tell(f"the evaluation of learner step {step} is left to the resumed run")
        if self.evaluations.has_news:
            self.saved_step = -1
            self._save_last(turn, evaluates=False)

    @property
    def num_outcomes(self) -> int:
        """Evaluations that have come in and that `take_evaluation` has not given yet."""
        return len(self._outcomes)

    def take_evaluation(self) -> dict[str, float] | None:
        """Metrics of an evaluation that has come in, the oldest first; None if all have been given."""
        return self._outcomes.pop(0) if self._outcomes else None

    def note_lost(self, member: Member) -> None:
        """A member is lost."""
        self._has_lost |= member.role in (LEARNER, SHARD)

    def restore(self, checkpoint: Checkpoint) -> None:
        """Continue from a checkpoint."""
        self.evaluations.restore(checkpoint.json("state")["saver"], checkpoint)

    async def _collect(self) -> None:
        """Ask all roles for their states, the learner last, and save them."""
        try:
            snapshot, parts, logs = await self._states()
        except MemberLost:
            self._tell("a role was lost while a checkpoint was made: the next one will have it")
            return
        finally:
            self.is_collecting = False
        self._save(snapshot, parts, logs)

    async def _states(self) -> tuple[Snapshot, dict[str, Part], dict[int, int]]:
        """The learner's state; the other roles' parts; by shard the number of the log file that begins behind its state.

        Raises:
            MemberLost: A shard or the learner was lost meanwhile. Of a lost worker only its games are missing.
        """
        parts: dict[str, Part] = {}
        logs: dict[int, int] = {}
        shards, workers = (
            [(member.index, self._ask_state(member)) for member in self._members.serving(role)]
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
            with suppress(MemberLost):
                arrays, state = await answer
                parts[part_name("selfplay", index)] = arrays
                parts[part_name("selfplay_state", index)] = state
        learner = self._members.get(LEARNER)
        if self._has_lost or learner is None:
            raise MemberLost
        parts |= self._gatekeeping()
        reference = learner.actor.snapshot.remote(_SNAPSHOT_SECONDS)
        snapshot: Snapshot = await self._members.ask(
            learner, "give its state", reference, seconds=2 * _SNAPSHOT_SECONDS
        )
        if self._has_lost:
            raise MemberLost
        return snapshot, parts, logs

    def _ask_state(self, member: Member) -> Answer:
        return self._members.ask(member, "give its state", member.actor.state.remote())

    def _save(self, snapshot: Snapshot, parts: dict[str, Part], logs: dict[int, int]) -> None:
        self._has_cut = True
        step, evaluations = snapshot.step, self.evaluations
        if self._evaluates and step not in (evaluations.newest_step, *evaluations.due):
            self._evaluates = False
            evaluations.begin(step, snapshot.acting)
            self.saved_step = -1  # the checkpoint is to know of it, also one that is there already
        if step != self.saved_step:
            state = {**self._state(), "saver": evaluations.state()}
            parts |= {
                "learner": to_tensors(snapshot.tensors),
                "learner_state": snapshot.meta,
                "acting": to_tensors(snapshot.acting),
                "state": {**state, "version_offset": snapshot.version_offset},
                "config": asdict(self._config),
            }
            self._wait()  # for the one before, whose failure is none of this one
            self._checkpoints.save(step, parts, background=True)
            self.saved_step, self._logs_to_forget = step, logs
            self._failure, evaluations.has_news = None, False

    def _wait(self) -> bool:
        """Wait for a save; a failure is told, and training goes on with the older checkpoints intact."""
        try:
            self._checkpoints.wait()
        except CheckpointError as error:
            self._tell(str(error))
            self.saved_step, self._failure = -1, error
            return False
        return True

    def _save_last(self, turn: Callable[[], None], *, evaluates: bool) -> None:
        """Make a checkpoint, once all are there whom it needs: a role that is lost now is made anew first."""
        deadline = time.monotonic() + _LAST_SECONDS
        self._has_cut = False
        while not self._has_cut:
            if not self.is_collecting:
                self.begin(evaluates=evaluates)
            self._turn_until(deadline, turn)
        self._checkpoints.wait()
        if self._failure is not None:  # `poll` has seen it first
            raise self._failure

    def _save_all(self, turn: Callable[[], None]) -> None:
        """Wait until the roles have given their states for a checkpoint that was begun."""
        deadline = time.monotonic() + _LAST_SECONDS
        while self.is_collecting:
            self._turn_until(deadline, turn)

    def _turn_until(self, deadline: float, turn: Callable[[], None]) -> None:
        if time.monotonic() > deadline:
            raise CheckpointError(
                f"the last checkpoint is not done after {_LAST_SECONDS:.0f} s; resume from the newest one"
            )
        turn()
