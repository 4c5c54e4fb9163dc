"""What all kinds of exploration share: they are saved with self-play, and a resume may drop one."""

import numpy as np
import pytest

from muzero.config.compose import compose
from muzero.config.store import load_config, save_config
from muzero.runtime.assembly.components import Builder
from tests.selfplay.playing import assert_same_segments

SMALL = ("env=cartpole", "debug=smoke")
EXPLORES = ("selfplay.epsilon=0.5", "selfplay.held_action_rate=0.1")


@pytest.mark.parametrize("settings", [(), EXPLORES])
def test_restore_continues_identically(settings) -> None:
    one, other = (Builder.of(compose([*SMALL, *settings])).selfplay() for _ in range(2))
    for _ in range(7):
        one.play(0)
    assert other.restore(*one.state()) is None
    for _ in range(30):
        assert_same_segments(one.play(0), other.play(0))
        np.testing.assert_array_equal(one.observation, other.observation)


def test_only_enabled_explorers_take_part() -> None:
    def names(*settings: str) -> list[str]:
        selfplay = Builder.of(compose([*SMALL, *settings])).selfplay()
        return [type(each).__name__ for each in selfplay.explorers]

    assert names() == ["Openings"]
    assert names(*EXPLORES) == ["Openings", "EpsilonLadder", "HeldActions"]


def test_a_run_that_used_the_removed_setting_continues_its_episodes(tmp_path, caplog) -> None:
    config = compose(SMALL)
    file = save_config(config, tmp_path)
    file.write_text(file.read_text().replace("\nselfplay:\n", "\nselfplay:\n  exploration: 0.5\n"))
    saved = Builder.of(config).selfplay()
    saved.play(0)
    arrays, meta = saved.state()
    arrays["exploring_persistence"] = np.full(len(saved.moves), 0.5)
    arrays["exploring_newest"] = np.zeros(len(saved.moves), np.int64)

    resumed = Builder.of(load_config(tmp_path)).selfplay()
    assert "selfplay.exploration=0.5, a setting that no longer exists" in caplog.text
    assert resumed.restore(arrays, meta) is None
    np.testing.assert_array_equal(resumed.observation, saved.observation)
