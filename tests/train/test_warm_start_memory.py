"""A warm start whose sizes are fitted to the memory, before the source's weights are read."""

import pytest

from muzero.config.store import save_config
from muzero.train.resolve.order import complete
from tests.train.commands import adapted

TASK = ("env=open_spiel", "env.game=tic_tac_toe", "runtime.memory_limit_gb=4")


@pytest.mark.medium
def test_memory_is_estimated_without_the_weights_of_init_from(tmp_path):
    source = complete(adapted(*TASK))
    save_config(source, tmp_path)
    warm = adapted(*TASK, f"init_from={tmp_path}")
    assert (warm.init_from, warm.replay.capacity) == (str(tmp_path), source.replay.capacity)
