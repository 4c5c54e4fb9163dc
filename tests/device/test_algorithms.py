"""The cells of the table of algorithms that need a GPU."""

import pytest

from tests.cells import EXAMPLES, row_of, use

pytestmark = [pytest.mark.gpu, pytest.mark.slow]


@pytest.mark.parametrize("name", [name for name in EXAMPLES if row_of(name).supports("gpu")])
def test_learner_step_is_captured(name, tmp_path):
    log = (use(name, "gpu", tmp_path, tmp_path).folder / "train.log").read_text()
    assert "the learner step runs as a CUDA graph" in log
