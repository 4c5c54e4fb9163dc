"""Gatekeeping in a fleet: candidates out of the weight store, matches in a process of their own, what passes back to the store."""

from collections.abc import Callable

import ray

from muzero.checkpoint import Checkpoint, Part
from muzero.config.schema import Config
from muzero.metrics import MetricsLogger
from muzero.runtime.fleet.members import GATEKEEPER, STORE, Member, Members
from muzero.runtime.fleet.tasks import MemberLost, begin
from muzero.runtime.periodic_evaluation.gatekeeping import (
    Candidate,
    Candidates,
    Match,
    Verdict,
    described,
)
from muzero.weights import Arrays, to_arrays, to_tensors

_MATCH_SECONDS = 3600.0  # it gives way to all others for the processor
_STATE, _WEIGHTS = "gatekeeping", "weights"


class FleetGatekeeping:
    """Has the learner's weights judged beside training, and gives the store those that all who search are to use.

    The weights in use, and the candidates, are kept here: a store or a gatekeeper that dies loses none of them. Without
    `gatekeeping.interval` it does nothing, and the newest weights are used.

    Args:
        tell: Says something to the user.
    """

    def __init__(
        self,
        config: Config,
        members: Members,
        metrics: MetricsLogger,
        *,
        tell: Callable[[str], None],
    ) -> None:
        self._is_on = config.gatekeeping.interval > 0
        self.candidates = Candidates(max(1, config.gatekeeping.interval))
        self._members, self._metrics, self._tell = members, metrics, tell
        self._is_asking = False
        self._given: tuple[int, int] | None = None  # incarnation of the store, version
        self._has_given = False

    @property
    def is_open(self) -> bool:
        """Whether there are weights to search with, as far as it depends on this."""
        return self._has_given or not self._is_on

    def note_steps(self, before: int, after: int) -> None:
        """The learner has gone from one step to another."""
        if self._is_on:
            self.candidates.note_steps(before, after)

    def poll(self) -> None:
        """Do what is due: name a candidate, begin a match, give the weights in use to a store that has not got them."""
        if not self._is_on:
            return
        store = next(iter(self._members.serving(STORE)), None)
        if store is not None:
            if self.candidates.wants_nomination and not self._is_asking:
                begin(self._nominate_newest(store))
            begin(self._give(store))
        gatekeeper = self._members.get(GATEKEEPER)
        if gatekeeper is not None and (match := self.candidates.next_match()) is not None:
            begin(self._judge(gatekeeper, match))

    def report(self) -> dict[str, float]:
        """Counters, under the names of the metrics reference."""
        return self.candidates.report() if self._is_on else {}

    def parts(self) -> dict[str, Part]:
        """Parts of a checkpoint that `restore` continues from."""
        in_use = self.candidates.in_use
        if not self._is_on or in_use is None:
            return {}
        # Out of this host's store, where this process put it.
        weights: Arrays = ray.get(in_use.weights)
        return {_WEIGHTS: to_tensors(weights), _STATE: self.candidates.state()}

    def restore(self, checkpoint: Checkpoint) -> None:
        """Continue from a checkpoint; one of a run without gatekeeping has nothing to say."""
        if self._is_on and _STATE in checkpoint.parts:
            weights = to_arrays(checkpoint.tensors(_WEIGHTS))
            self.candidates.restore(checkpoint.json(_STATE), ray.put(weights))

    async def _nominate_newest(self, store: Member) -> None:
        self._is_asking = True
        try:
            asked = self._members.ask(store, "name a candidate", store.actor.newest.remote())
            newest: tuple[int, Arrays] | None = await asked
        finally:
            self._is_asking = False
        if newest is not None:
            version, weights = newest
            # Put once more by this process: an object goes with the process that put it.
            self.candidates.nominate(Candidate(version, ray.put(weights)))
            if not self._members.all(GATEKEEPER):  # ready for the first candidate, then
                self._members.add(GATEKEEPER, 0)

    async def _give(self, store: Member) -> None:
        in_use = self.candidates.in_use
        if in_use is not None and self._given != (store.incarnation, in_use.version):
            self._given = store.incarnation, in_use.version
            accepted = store.actor.accept.remote(in_use.version, [in_use.weights])
            await self._members.ask(store, "take the accepted weights", accepted)
            self._has_given = True

    async def _judge(self, gatekeeper: Member, match: Match) -> None:
        judged = gatekeeper.actor.judge.remote(*match.candidate, *match.in_use)
        try:
            verdict: Verdict = await self._members.ask(
                gatekeeper, "judge a candidate", judged, seconds=_MATCH_SECONDS
            )
        except MemberLost:
            self.candidates.interrupt()
            return
        self.candidates.decide(is_accepted=verdict.is_accepted)
        self._metrics.last("gatekeeping/score", verdict.score)
        self._tell(described(match, verdict))
