"""A value that a description from random play cannot represent gets a warning with its name."""

import numpy as np
import pytest

import muzero
from muzero.envs.registry import make_env
from muzero.envs.task.conversion import ConversionCheck
from muzero.layouts.board.planes import split_levels
from tests.grids.games import SPRITES, TASK, Walk, draw
from tests.tables.tasks import TOUR
from tests.train.test_boards import MANCALA, TIC_TAC_TOE, builder


def walk(form):
    return " ".join([*TASK, f"env.kwargs.form={form}", "replay.min_size=100"])


@pytest.mark.parametrize(
    ("command", "entry", "value", "message"),
    [
        (
            walk("planes"),
            22,
            0.75,
            "channel 1 of the observation at [1, 2] takes the values 1 and 0.75",
        ),
        (" ".join(TOUR), 7, 0.5, "the observation at [1, 2] was binary"),
        (TIC_TAC_TOE, 10, 2, "channel 1 of the observation at [0, 1] was binary"),
        (MANCALA, 3, 1.5, "the observation at [3] was a count"),
        ("env=open_spiel env.game=pig", 5, 1, "no longer one-hot"),
    ],
)
def test_new_value_is_reported_once(command, entry, value, message, caplog):
    made = builder(command)
    frames = make_env(made.config.env, 8).reset(0).frame.astype(np.float32)
    check = ConversionCheck(made.spec, has_learned_model=True)
    caplog.clear()
    check(frames)
    assert not caplog.records
    frames[-1].flat[entry] = value
    check(frames)
    check(frames)
    assert caplog.text.count(message) == len(caplog.records) == 1


def test_new_codes_are_reported_only_if_they_share_their_bits(caplog):
    agent = builder(walk("codes")).agent(1, 0)
    for code in range(7):  # random play shows 0 to 2, and three more have planes
        agent.act(np.full((1, 1, 4, 4), code, np.uint8))
        assert ("values 5 and 6" in caplog.text) == ("same bits" in caplog.text) == (code == 6)


def test_new_tiles_are_reported_only_if_they_share_their_bits(caplog):
    agent = builder(walk("image")).agent(1, 0)
    for row in range(2):
        sprites = SPRITES.copy()
        sprites[1, row] = 0
        agent.act(draw(np.eye(4, k=3, dtype=int), sprites).transpose(2, 0, 1)[None])
        assert ("the image in cell [0, 3]" in caplog.text) == (row == 1)


def test_self_play_reports_a_value_that_first_appears_in_training(monkeypatch, caplog):
    selfplay = builder(walk("parts")).selfplay()
    selfplay.play(0)
    assert "same bits" not in caplog.text
    observe = Walk._observe

    def with_new_clock(env):
        observation, info = observe(env)
        return observation | {"clock": np.float32([0.25])}, info

    monkeypatch.setattr(Walk, "_observe", with_new_clock)
    for _ in range(2):
        selfplay.play(0)
    assert "part 'clock' at [0] takes the values 0 and 0.25" in caplog.text


def test_training_stops_at_a_misread_cell():
    made = builder(walk("codes"))
    check = ConversionCheck(made.spec, has_learned_model=True, stops=True)
    check(np.full((1, 1, 4, 4), 5, np.uint8))
    with pytest.raises(ValueError, match=r"values 5 and 6.*selfplay\.allow_misreading=true"):
        check(np.full((1, 1, 4, 4), 6, np.uint8))


def test_self_play_stops_at_a_misread_cell_unless_that_is_allowed(monkeypatch):
    strict = builder(walk("codes")).selfplay()
    lenient = builder(f"{walk('codes')} selfplay.allow_misreading=true").selfplay()
    observe = Walk._observe

    def with_new_codes(env):
        codes, info = observe(env)
        codes[0, :2] = 8, 9
        return codes, info

    monkeypatch.setattr(Walk, "_observe", with_new_codes)
    for selfplay in (lenient, strict, lenient):
        selfplay.play(0)
    with pytest.raises(ValueError, match="values 8 and 9"):
        strict.play(0)


def test_board_levels_that_the_network_would_merge_stay_numbers():
    frames = np.float32([[0, 1e-6, 2e-6] * 3])
    planes = split_levels(np.arange(9).reshape(1, 3, 3), frames)
    np.testing.assert_array_equal(planes.read(frames), frames[None])


class Timed(Walk):
    def _observe(self):
        observation, info = super()._observe()
        return observation | {"clock": self.np_random.random(1, "f4")}, info


@pytest.mark.medium
@pytest.mark.parametrize(
    "runtime", ["runtime.overlap=true", pytest.param("runtime=ray", marks=pytest.mark.slow)]
)
def test_warning_of_another_process_reaches_the_log(runtime, tmp_path):
    task = f"env=gym env.id=timed env.factory={__name__}:Timed env.kwargs.form=parts"
    short = "algorithm=muzero debug=smoke learner.num_steps=1 evaluation.games=0"
    run = muzero.train(*task.split(), *short.split(), runtime, f"run_dir={tmp_path}/run")
    assert "part 'clock'" in (run.folder / "train.log").read_text()
