"""The supervisor's checkpoints, evaluations and heartbeats, with fake actors."""

from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from muzero.checkpoint import CheckpointError, CheckpointManager
from muzero.config.schema import LoggerConfig
from muzero.metrics import MetricsLogger
from muzero.migration.parts import migrate_part
from muzero.runtime.best_episode import best_episode
from muzero.runtime.fleet.actor_manager import (
    EVALUATOR,
    GATEKEEPER,
    LEARNER,
    SHARD,
    STORE,
    WORKER,
    ManagedActor,
)
from muzero.runtime.fleet.evaluation import EvaluationByActor
from muzero.runtime.fleet.health import Failures
from muzero.runtime.fleet.polling import Polling
from muzero.runtime.fleet.saving import Saver
from muzero.runtime.fleet.tasks import ActorLost, Answer
from muzero.runtime.fleet.training import Snapshot
from muzero.runtime.periodic_evaluation.evaluator import PICTURE
from muzero.runtime.periodic_evaluation.outcomes import Evaluations
from muzero.runtime.periodic_evaluation.worker import Evaluated
from tests.runtime.fleet.roles import small
from tests.runtime.runs import until
from tests.runtime.test_local_failures import full_disk

REPORT = {"opponent": "random", "games": 4, "wins": 3, "draws": 1, "losses": 0, "games_played": 4}
IMAGE = np.zeros((4, 6, 3), np.uint8)
WEIGHTS = {"w": np.zeros((4, 6), np.float32)}


class Method:
    """A fake actor method that records its arguments."""

    def __init__(self) -> None:
        self.calls: list[tuple] = []

    def remote(self, *arguments):
        self.calls.append(arguments)
        return self


class FakeActors:
    """Fake actors whose responses the test supplies."""

    def __init__(self, *actors: ManagedActor) -> None:
        self.actors, self.waiting = list(actors), []

    def get(self, role, index=0):
        return next((actor for actor in self.actors if actor.role == role), None)

    def all(self, role=None):
        return [actor for actor in self.actors if role in (None, actor.role)]

    def serving(self, role):
        return [actor for actor in self.all(role) if actor.serves]

    def ask(self, actor, what, reference, *, seconds=None):
        actor.num_calls += 1
        self.waiting.append((actor, what, answer := Answer()))
        return answer

    def answer(self, value, what=None):
        """Responds to the oldest call, or to the oldest of one kind."""
        place = next(i for i, call in enumerate(self.waiting) if what in (None, call[1]))
        actor, _, answer = self.waiting.pop(place)
        actor.num_calls -= 1
        answer.give(value)

    def lose(self, actor):
        """Loses an actor and fails its pending calls."""
        lost = [call for call in self.waiting if call[0] is actor]
        self.waiting = [call for call in self.waiting if call[0] is not actor]
        for _, _, answer in lost:
            answer.fail(ActorLost())


def actor(role: str) -> ManagedActor:
    handle = SimpleNamespace(evaluate=Method(), memory_bytes=Method(), snapshot=Method())
    return ManagedActor(role, 0, Failures(role, 3), incarnation=0, handle=handle, serves=True)


class Metrics:
    """Plots nothing."""

    shows_images = False


def make_saver(
    folder: Path,
    actors: FakeActors,
    checkpoints: CheckpointManager,
    metrics=None,
    log=lambda _: None,
) -> Saver:
    config = small("evaluation.games=4")
    by_actor = EvaluationByActor(actors)
    return Saver(
        config,
        actors,
        checkpoints,
        Evaluations(
            config.evaluation,
            folder,
            checkpoints,
            metrics or Metrics(),
            lambda text, *_: log(text),
            by_actor,
            lambda _: 0.0,
        ),
        state=dict,
        own_parts=dict,
        log=log,
    )


def save(saver: Saver, actors: FakeActors, step: int, *, evaluates: bool) -> None:
    """Saves a checkpoint at a learner step."""
    saver.begin(evaluates=evaluates)
    actors.answer(Snapshot(step, WEIGHTS, {}, WEIGHTS, 0), "return its state")
    saver._checkpoints.wait()
    saver.poll()


def find(saver: Saver, actors: FakeActors, wins: int) -> None:
    """Finishes the current evaluation, with this many of four games won and the rest lost."""
    actors.answer(Evaluated([REPORT | {"wins": wins, "draws": 0, "losses": 4 - wins}], None))
    saver.poll()


@pytest.mark.parametrize("is_on", [True, False])
def test_evaluator_plots_only_with_tensorboard(tmp_path, is_on):
    if is_on:
        accumulator = pytest.importorskip("tensorboard.backend.event_processing.event_accumulator")
    evaluator = actor(EVALUATOR)
    metrics = MetricsLogger(tmp_path, LoggerConfig(tensorboard=is_on, progress="none"))
    actors = FakeActors(actor(LEARNER), evaluator)
    with CheckpointManager(tmp_path / "checkpoints") as checkpoints:
        saver = make_saver(tmp_path, actors, checkpoints, metrics)
        save(saver, actors, 40, evaluates=True)
        ((task,),) = evaluator.handle.evaluate.calls
        folder = tmp_path / "evaluation" / "step_00000040"
        assert task == (40, WEIGHTS, folder, is_on, None, (), 0.0)
        actors.answer(Evaluated([REPORT], IMAGE if is_on else None))
        saver.poll()
    assert saver.evaluations.newest_step == 40
    assert saver.take_evaluation()["evaluation/random/win_rate"] == 0.75
    metrics.close()
    assert (tmp_path / "tensorboard").exists() == is_on
    if is_on:
        reader = accumulator.EventAccumulator(str(tmp_path / "tensorboard"))
        reader.Reload()
        assert [event.step for event in reader.Images(PICTURE)] == [40]


def test_checkpoint_is_kept_until_evaluated_and_the_best_permanently(tmp_path):
    """Only one recent checkpoint is kept, and results arrive after later saves."""
    actors = FakeActors(actor(LEARNER), actor(EVALUATOR))
    with CheckpointManager(tmp_path / "checkpoints", kept=1) as checkpoints:
        saver = make_saver(tmp_path, actors, checkpoints)

        def go_on(*steps: int) -> list[int]:
            for step in steps:
                save(saver, actors, step, evaluates=False)
            return checkpoints.steps()

        save(saver, actors, 10, evaluates=True)
        assert go_on(11, 12) == [10, 12]
        find(saver, actors, 3)
        assert go_on(13, 14) == [10, 14] and checkpoints.best_step == 10
        save(saver, actors, 20, evaluates=True)
        find(saver, actors, 2)
        assert go_on(21) == [10, 21] and checkpoints.best_step == 10
        save(saver, actors, 30, evaluates=True)
        find(saver, actors, 3)
        assert go_on(31) == [10, 31] and checkpoints.best_step == 10  # a tie is not an improvement
        save(saver, actors, 40, evaluates=True)
        find(saver, actors, 4)
        assert go_on(41) == [40, 41] and checkpoints.best_step == 40


@pytest.mark.parametrize("ends", ["killed", "stopped", "saved by an older version"])
def test_resume_remembers_the_best_evaluation(tmp_path, ends):
    """Results arrive after the checkpoint of their weights, from which the run resumes."""
    actors = FakeActors(actor(LEARNER), actor(EVALUATOR))
    with CheckpointManager(tmp_path / "checkpoints") as checkpoints:
        saver = make_saver(tmp_path, actors, checkpoints)
        save(saver, actors, 10, evaluates=True)
        find(saver, actors, 3)
        assert checkpoints.best_step == 10
        if ends == "stopped":
            saver.finish(lambda: answer_states(saver, actors, 10), stops=lambda: True)
    checkpoint = CheckpointManager(tmp_path / "checkpoints", owner=False).load(10)
    if ends == "saved by an older version":
        state = checkpoint.json("state")
        del state["saver"]["evaluations_due"]
        state["leasing"] = {"limiter": {}}
        state = migrate_part("state", state, 0, checkpoint.json("config"), checkpoint.path)
        checkpoint = SimpleNamespace(
            step=10, json=lambda _: state, tensors=checkpoint.tensors, parts=checkpoint.parts
        )

    actors = FakeActors(actor(LEARNER), actor(EVALUATOR))
    with CheckpointManager(tmp_path / "checkpoints") as checkpoints:
        resumed = make_saver(tmp_path, actors, checkpoints)
        resumed.restore(checkpoint)
        assert resumed.evaluations.due == ([] if ends == "stopped" else [10])
        save(resumed, actors, 20, evaluates=True)
        if ends != "stopped":
            find(resumed, actors, 3)  # the earlier result of the same weights
        find(resumed, actors, 2)
        assert resumed.evaluations.newest_step == 20 and checkpoints.best_step == 10
        save(resumed, actors, 30, evaluates=True)
        find(resumed, actors, 4)
        assert checkpoints.best_step == 30


def answer_states(saver: Saver, actors: FakeActors, step: int) -> None:
    """One supervisor iteration, in which the learner returns its state."""
    saver.poll()
    if any(what == "return its state" for _, what, _ in actors.waiting):
        actors.answer(Snapshot(step, WEIGHTS, {}, WEIGHTS, 0), "return its state")


def test_busy_actors_get_no_heartbeat():
    """The response would queue after the work, and a long evaluation is not a failure."""
    actors = [actor(role) for role in (WORKER, EVALUATOR, GATEKEEPER, STORE)]
    fleet = FakeActors(*actors)
    polling = Polling(
        small().runtime,
        fleet,
        None,
        None,
        on_status=lambda _: None,
    )

    def asked(now: float) -> list[str]:
        before = [len(m.handle.memory_bytes.calls) for m in actors]
        polling.ask(now, allowance=0, newest_version=0)
        while fleet.waiting:
            fleet.answer(1000)
        return [
            m.role
            for m, count in zip(actors, before, strict=True)
            if len(m.handle.memory_bytes.calls) > count
        ]

    assert asked(0.0) == [WORKER, EVALUATOR, GATEKEEPER, STORE]
    for busy in actors:
        busy.num_calls = 1
    assert asked(100.0) == [STORE]
    for idle in actors:
        idle.num_calls = 0
    assert asked(200.0) == [WORKER, EVALUATOR, GATEKEEPER, STORE]


def finish(folder: Path, *, stops: int, evaluations_end: int) -> list[str]:
    """Ends a run at step 40 while step 30 is being evaluated.

    The arguments give the iterations from which evaluations finish and a stop is requested.
    """
    actors, logged, rounds = FakeActors(actor(LEARNER), actor(EVALUATOR)), [], 0

    def turn() -> None:
        nonlocal rounds
        rounds += 1
        assert rounds < 100
        answer_states(saver, actors, 40)
        if rounds >= evaluations_end and actors.waiting:
            actors.answer(Evaluated([REPORT], None), "evaluate")

    with CheckpointManager(folder / "checkpoints", kept=1) as checkpoints:
        saver = make_saver(folder, actors, checkpoints, log=logged.append)
        save(saver, actors, 30, evaluates=True)
        saver.finish(turn, stops=lambda: rounds >= stops)
    outcomes = [saver.take_evaluation() for _ in range(saver.num_outcomes)]
    found = [outcome["evaluation/learner_step"] for outcome in outcomes]
    assert found == ([] if stops == 0 else [30, 40])  # no result overwrites another
    return logged


def test_a_stop_request_leaves_evaluations_to_the_resumed_run(tmp_path):
    assert finish(tmp_path, stops=0, evaluations_end=1000) == [
        "evaluating learner step 30",
        "the evaluation of learner step 30 is left to the resumed run",
    ]
    with CheckpointManager(tmp_path / "checkpoints", kept=1) as checkpoints:
        assert checkpoints.steps() == [30, 40]
        actors = FakeActors(actor(LEARNER), actor(EVALUATOR))
        resumed = make_saver(tmp_path, actors, checkpoints)
        resumed.restore(checkpoints.load(40))
        assert resumed.evaluations.due == [30]


def test_final_weights_are_evaluated_last_and_the_result_is_saved(tmp_path):
    assert finish(tmp_path, stops=1000, evaluations_end=20) == [
        "evaluating learner step 30",
        "evaluating learner step 40",
    ]
    checkpoint = CheckpointManager(tmp_path / "checkpoints", owner=False).load(40)
    state = checkpoint.json("state")["saver"]
    assert (state["evaluated_step"], state["evaluations_due"]) == (40, [])
    assert state["best_objective"] == 0.875


def test_final_checkpoint_waits_for_a_restarting_role(tmp_path):
    actors, rounds = FakeActors(), 0

    def turn() -> None:
        nonlocal rounds
        rounds += 1
        assert rounds < 100
        if rounds == 5:
            actors.actors.append(actor(LEARNER))
        elif rounds == 7:  # it is lost again while its state is requested
            saver.note_lost(actors.actors[0])
            actors.lose(actors.actors[0])
        answers = rounds > 8
        answer_states(saver, actors, 40) if answers else saver.poll()

    with CheckpointManager(tmp_path / "checkpoints") as checkpoints:
        saver = make_saver(tmp_path, actors, checkpoints)
        saver.finish(turn, stops=lambda: True)
        assert checkpoints.steps() == [40]


def test_failed_final_checkpoint_always_raises(tmp_path, monkeypatch):
    def fail(*_) -> None:
        raise CheckpointError("disk full")

    monkeypatch.setattr(CheckpointManager, "_write", fail)
    actors = FakeActors(actor(LEARNER))

    def turn() -> None:
        answer_states(saver, actors, 40)
        while checkpoints.is_writing:
            pass
        saver.poll()

    with CheckpointManager(tmp_path / "checkpoints") as checkpoints:
        saver = make_saver(tmp_path, actors, checkpoints)
        with pytest.raises(CheckpointError, match="disk full"):
            saver.finish(turn, stops=lambda: True)


def test_checkpoint_does_not_grow_with_the_workers(tmp_path):
    workers = [actor(WORKER) for _ in range(20)]
    for index, worker in enumerate(workers):
        worker.index = index
        setattr(worker.handle, "state" if index < 2 else "records", Method())
    actors = FakeActors(actor(LEARNER), *workers)
    with CheckpointManager(tmp_path / "checkpoints") as checkpoints:
        saver = make_saver(tmp_path, actors, checkpoints)
        saver.begin(evaluates=False)
        for index in range(20):
            record = {"start": 1, "best": [-abs(index - 11), [index]]}
            actors.answer((WEIGHTS, {"groups": [{"best_episode": record}]}))
        answer_states(saver, actors, 10)
        checkpoints.wait()
        saved = checkpoints.load(10)
    assert sum(name.startswith("selfplay") for name in saved.parts) == 5
    assert best_episode(saved) == (1, [11], 0)


@pytest.mark.parametrize("obstacle", ["restarting shard", "lost shard", "failed write", "busy"])
def test_due_checkpoint_is_postponed_until_it_can_be_written(tmp_path, monkeypatch, obstacle):
    shard = actor(SHARD)
    shard.handle.state = Method()
    actors = FakeActors(actor(LEARNER), shard, actor(EVALUATOR))

    def answer(step: int) -> None:
        actors.answer(({}, {"cut": None}), "return its state")
        actors.answer(Snapshot(step, WEIGHTS, {}, WEIGHTS, 0), "return its state")
        until(lambda: not checkpoints.is_writing)

    with CheckpointManager(tmp_path / "checkpoints", kept=3) as checkpoints:
        saver = make_saver(tmp_path, actors, checkpoints)
        shard.serves = obstacle != "restarting shard"
        saver.begin(evaluates=False, interim=obstacle == "busy")
        if obstacle == "lost shard":
            actors.lose(shard)
        elif obstacle == "failed write":
            with monkeypatch.context() as patch:
                patch.setattr("muzero.checkpoint.manager.write_synced", full_disk)
                answer(59)
        elif obstacle == "busy":
            saver.begin(evaluates=False)
            answer(59)
        shard.serves = True
        saver.poll()
        answer(64)
        saver.poll()
        assert checkpoints.steps() == [64] and "interim" not in checkpoints.load(64).parts
        assert not actors.waiting


def test_damaged_learner_is_not_saved(tmp_path):
    actors = FakeActors(actor(LEARNER))
    damaged = Snapshot(5, WEIGHTS, {}, WEIGHTS, 0, problem="half an update")
    with CheckpointManager(tmp_path / "checkpoints") as checkpoints:
        saver = make_saver(tmp_path, actors, checkpoints)
        with pytest.raises(CheckpointError, match="half an update"):
            saver.finish(lambda: actors.answer(damaged), stops=lambda: True)
        assert checkpoints.steps() == []


def test_league_and_best_episode_outlast_a_lost_worker(tmp_path):
    worker = actor(WORKER)
    worker.handle.state = Method()
    actors = FakeActors(actor(LEARNER), worker)
    lasting = {"league": {"names": ["a"]}, "best_episode": {"start": 1, "best": [3, [0]]}}
    with CheckpointManager(tmp_path / "checkpoints") as checkpoints:
        saver = make_saver(tmp_path, actors, checkpoints)
        saver.begin(evaluates=False)
        actors.answer((WEIGHTS, {"groups": [{"env": {}, "totals": {}, **lasting}]}))
        answer_states(saver, actors, 10)
        checkpoints.wait()
        worker.serves = False
        save(saver, actors, 20, evaluates=False)
        saved = checkpoints.load(20)
    (games,) = saved.json("selfplay_state")["groups"]
    assert games["league"] == lasting["league"] and "env" not in games
    assert best_episode(saved) == (1, [0], 3)


def test_lost_evaluation_is_repeated(tmp_path):
    evaluator = actor(EVALUATOR)
    actors = FakeActors(actor(LEARNER), evaluator)
    with CheckpointManager(tmp_path / "checkpoints") as checkpoints:
        saver = make_saver(tmp_path, actors, checkpoints)
        save(saver, actors, 40, evaluates=True)
        actors.lose(evaluator)
        saver.poll()
        find(saver, actors, 3)
    assert saver.evaluations.newest_step == 40
