"""When a run changes between searching the rules and its learned model."""

from contextlib import closing
from types import SimpleNamespace

import pytest

from muzero.config.compose import compose
from muzero.metrics import MetricsLogger
from muzero.report.dynamics import changes_of, described_use
from muzero.runtime.model_judge import HYSTERESIS, INTERVAL, PART, ModelJudge
from muzero.selfplay import Totals
from muzero.selfplay.model_errors import LIMITS

LIMIT = LIMITS["missed_wins"]
GOOD, DOUBTFUL, BAD = 0.95 * LIMIT, LIMIT * (1 + HYSTERESIS) / 2, 1.0


class Run:
    """Feeds a judge one interval per learner step."""

    def __init__(self, folder, metrics):
        self.config = compose(["search.dynamics=rules"])
        self.config.search.switches_dynamics = True
        self.folder, self.metrics = folder, metrics
        self.totals, self.step = Totals(), 0
        self.judge = ModelJudge(self.config, folder, metrics)
        self.judge.begin(0)

    def play(self, missed, count, wins=100):
        """Returns the first letters of the dynamics after each of `count` intervals."""
        used = ""
        for _ in range(count):
            self.step += 1
            self.totals.checked_positions += INTERVAL
            self.totals.checked_wins += wins
            self.totals.checked_rewards += wins
            self.totals.missed_wins += round(missed * wins)
            if change := self.judge.update(self.totals, self.step):
                self.config.search.dynamics = change.dynamics
            used += self.config.search.dynamics[0]
        return used

    def resume(self):
        parts = self.judge.parts()
        self.judge = ModelJudge(self.config, self.folder, self.metrics)
        self.judge.restore(SimpleNamespace(parts=[PART], json=parts.get))
        self.judge.begin(self.step)


@pytest.fixture
def run(tmp_path):
    logger = compose(["logger.tensorboard=false"]).logger
    with closing(MetricsLogger(tmp_path, logger)) as metrics:
        yield Run(tmp_path, metrics)


def test_a_doubtful_model_stays_where_it_is(run):
    assert run.play(DOUBTFUL, 20) == "r" * 20
    assert run.play(GOOD, 6) == "rrrlll"
    assert run.play(DOUBTFUL, 20) == "l" * 20


def test_a_model_that_has_failed_needs_twice_the_evidence(run):
    assert run.play(GOOD, 4) == "rlll"
    assert run.play(BAD, 4) == "lrrr"
    assert run.play(GOOD, 4) == "rrrr"
    run.resume()
    assert run.play(GOOD, 4) == "rlll"

    changes = changes_of(run.folder, 16)
    assert [change.learner_step for change in changes] == [0, 2, 6, 14]
    assert str(changes[2]) == (
        "From learner step 6, the search uses the rules. The model is off by 0% of the rewards "
        "and misses 78% of the winning moves."
    )
    assert described_use(changes, 20) == (
        "The search used the learned model in 50% of the 20 learner steps and the rules in the "
        "others, and the learned model since step 14."
    )


def test_rare_wins_are_collected_over_more_intervals(run):
    run.play(BAD, 3)
    assert run.play(BAD, 30, wins=2) == "r" * 30


def test_a_model_is_not_trusted_before_any_reward_was_seen(run):
    assert run.play(GOOD, 9, wins=0) == "r" * 9
