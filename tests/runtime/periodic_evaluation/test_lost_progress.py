import pytest

from muzero.config.compose import compose
from muzero.runtime.assembly.components import Builder
from muzero.runtime.periodic_evaluation.no_progress import ProgressCheck


@pytest.mark.parametrize(
    ("earlier", "cause"), [(-15.0, "step 100 scored -15"), (-3_000.0, "cause is exploration")]
)
def test_exploration_is_not_blamed_if_the_task_was_solved_before(earlier, cause):
    check = ProgressCheck(Builder.of(compose(["experiment=cartpole"])))
    check._random_score = -2_000.0, 100.0
    report = {"episodes": 10, "std": 0.0}
    assert check.warning(100, [report | {"mean": earlier, "truncated": 0}], 0.0) is None
    assert cause in check.warning(4_000, [report | {"mean": -200.0, "truncated": 10}], 1.0)
