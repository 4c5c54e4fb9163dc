"""Images of boards and policies, checked pixel by pixel and read back from TensorBoard."""

import io

import numpy as np
import pyspiel
import pytest
import torch
from PIL import Image

from muzero.config.compose import compose
from muzero.envs.open_spiel.games.display import BoardReader
from muzero.evaluation.drawing import (
    CELL,
    MARGIN,
    STRIP,
    arrange,
    draw_board,
    draw_policy,
    shares,
)
from muzero.evaluation.pictures import NUM_POSITIONS, can_draw, draw_positions, move_targets
from muzero.metrics.png import encode_png
from muzero.runtime.assembly.components import Builder
from muzero.runtime.local import LocalRuntime
from muzero.runtime.periodic_evaluation.evaluator import PICTURE, make_pictures
from muzero.runtime.players import open_checkpoint
from tests.evaluation.states import state_of

SMALL = (
    "experiment=tictactoe",
    "debug=smoke",
    "runtime.overlap=false",
    "logger.progress=none",
    "evaluation.exhaustive=false",
)


def decode(png: bytes) -> np.ndarray:
    picture = Image.open(io.BytesIO(png))
    assert (picture.format, picture.mode) == ("PNG", "RGB")
    return np.asarray(picture)


def centre(image: np.ndarray, row: int, column: int, offset: int = 0) -> tuple[int, ...]:
    """Return the colour at the centre of a cell, or `offset` pixels to its right."""
    y, x = row * CELL + CELL // 2, column * CELL + CELL // 2 + offset
    return tuple(image[y, x].tolist())


def test_png_round_trip_preserves_pixels():
    image = np.random.default_rng(0).integers(0, 256, (17, 5, 3), dtype=np.uint8)
    np.testing.assert_array_equal(decode(encode_png(image)), image)
    for wrong in (image[0], image.astype(np.float32), image[:, :, :2], image[:0]):
        with pytest.raises(ValueError, match="uint8"):
            encode_png(wrong)


def test_pieces_are_drawn_in_their_cells_and_player_colours():
    state = state_of("tic_tac_toe", 4, 2)  # x in the middle, o in the upper right corner
    image = draw_board(BoardReader(state.get_game()).read(state))
    assert image.shape == (3 * CELL + STRIP, 3 * CELL, 3) and image.dtype == np.uint8
    first, second, empty = centre(image, 1, 1), centre(image, 0, 2), centre(image, 2, 0)
    assert len({first, second, empty}) == 3 and empty == (255, 255, 255)
    others = [centre(image, row, column) for row in range(3) for column in range(3)]
    assert others.count(empty) == 7


def test_policy_shading_reflects_probabilities():
    state = state_of("tic_tac_toe", 4)
    board = BoardReader(state.get_game()).read(state)
    cells = np.array([0.64, 0.16, 0.0, 0.04, 0.0, 0.0, 0.0, 0.0, 0.16])
    image = draw_policy(board, cells, 0.0)
    # The red channel moves from 255 toward 20 by the square root of the probability: 0.8, 0.4, 0,
    # 0.2 and 0.4.
    red = [centre(image, *divmod(cell, 3))[0] for cell in (0, 1, 2, 3, 8)]
    assert red == [round(255 - way * 235) for way in (0.8, 0.4, 0.0, 0.2, 0.4)]
    assert centre(image, 1, 1) == centre(draw_board(board), 1, 1)  # the piece, small
    assert centre(image, 1, 1, offset=CELL // 3) == (255, 255, 255)
    frame = tuple(image[0, CELL // 2].tolist())
    assert frame == tuple(image[2, CELL // 2].tolist()) != tuple(image[3, CELL // 2].tolist())
    # only the most likely cell is outlined
    assert frame != tuple(image[0, CELL + CELL // 2].tolist())
    assert (image[-STRIP:] == 255).all()


def test_moves_without_a_cell_fill_the_strip():
    state = state_of("go(board_size=5)", 12)
    reader = BoardReader(state.get_game())
    board, cells = reader.read(state), np.zeros(25)
    cells[0] = 0.25
    image = draw_policy(board, cells, 0.75)
    filled = (image[-1] != 255).any(axis=1)
    assert filled.sum() == round(0.75 * image.shape[1]) and filled[: filled.sum()].all()
    policy = np.full(26, 1 / 26)
    found, rest = shares(policy, [*range(25), None], 25)
    assert rest == pytest.approx(1 / 26) and found.sum() + rest == pytest.approx(1)
    # Two pieces may go to one cell.
    found, rest = shares(np.array([0.5, 0.2, 0.3]), [7, 7, None], 25)
    assert (found[7], rest) == (pytest.approx(0.7), pytest.approx(0.3))


def test_hex_rows_are_shifted_and_text_boards_are_rejected():
    state = state_of("hex(board_size=4)", 5)
    image = draw_board(BoardReader(state.get_game()).read(state))
    assert image.shape == (4 * CELL + STRIP, 4 * CELL + 3 * CELL // 2, 3)
    assert (image[-STRIP - 1, :CELL] == 255).all()  # to the left of the last row
    with pytest.raises(ValueError, match="only text"):
        draw_board(BoardReader(pyspiel.load_game("nim")).read(state_of("nim")))
    for name in ("nim", "2048"):  # a move of 2048 is a direction
        assert not can_draw(pyspiel.load_game(name))
    for name in ("tic_tac_toe", "connect_four", "go(board_size=5)", "chess", "breakthrough"):
        assert can_draw(pyspiel.load_game(name)), name


def test_arrange_places_panels_in_grid():
    panels = [[np.full((6, 4, 3), 10 * i + j, np.uint8) for j in range(3)] for i in range(2)]
    table = arrange(panels)
    assert table.shape == (3 * MARGIN + 12, 4 * MARGIN + 12, 3)
    for i in range(2):
        for j in range(3):
            top, left = MARGIN + i * (6 + MARGIN), MARGIN + j * (4 + MARGIN)
            assert (table[top : top + 6, left : left + 4] == 10 * i + j).all()
    assert (table == 255).sum() == 3 * (table.shape[0] * table.shape[1] - 6 * 24)


@pytest.mark.parametrize("name", ["tic_tac_toe", "connect_four", "breakthrough", "2048"])
def test_sampled_positions_span_the_game_and_depend_only_on_seed(name):
    game = pyspiel.load_game(name)
    first, again, other = (draw_positions(game, np.random.default_rng(s)) for s in (1, 1, 2))
    assert [s.history() for s in first] == [s.history() for s in again]
    assert [s.history() for s in first] != [s.history() for s in other]
    assert len(first) == NUM_POSITIONS
    assert not any(s.is_terminal() or s.is_chance_node() for s in first)
    numbers = [s.move_number() for s in first]
    assert numbers[0] <= 2 and numbers[0] < numbers[1] < numbers[-1]


def test_move_targets_are_destination_cells():
    reader = BoardReader(pyspiel.load_game("connect_four"))
    cells = move_targets(reader, state_of("connect_four", 3, 3, 0))
    assert [divmod(cell, 7) for cell in cells] == [
        (4, 0),
        (5, 1),
        (5, 2),
        (3, 3),
        (5, 4),
        (5, 5),
        (5, 6),
    ]
    full = state_of("connect_four", *[3] * 6)
    assert move_targets(reader, full)[3] is None
    passes = move_targets(
        BoardReader(pyspiel.load_game("go(board_size=5)")), state_of("go(board_size=5)")
    )
    assert len(passes) == 26 and passes[25] is None and None not in passes[:25]
    chess = state_of("chess")
    (king_pawn,) = (a for a in chess.legal_actions() if chess.action_to_string(a) == "e4")
    moves = move_targets(BoardReader(chess.get_game()), chess)
    assert divmod(moves[king_pawn], 8) == (4, 4)  # the fourth rank from below, the e file


def test_grid_shows_network_and_search_policies():
    builder = Builder.of(compose([*SMALL, "search.num_simulations=16"]))
    pictures = make_pictures(builder)
    assert pictures is not None
    plain = builder.network().state_dict()
    sure = {name: value.clone() for name, value in plain.items()}
    sure["prediction_output.bias"][:9] = torch.arange(9.0)  # the last cell is the likeliest
    first, second = pictures.draw(plain, 0), pictures.draw(sure, 1)
    height, width = 3 * CELL + STRIP, 3 * CELL
    assert first.shape == second.shape
    assert first.shape == (
        MARGIN + NUM_POSITIONS * (height + MARGIN),
        MARGIN + 3 * (width + MARGIN),
        3,
    )
    np.testing.assert_array_equal(first, pictures.draw(plain, 0))
    changed = []
    for column in range(3):
        left = MARGIN + column * (width + MARGIN)
        panel = slice(MARGIN, MARGIN + height), slice(left, left + width)
        changed.append(bool((first[panel] != second[panel]).any()))
        if column == 1:
            logits = torch.arange(9.0).double()
            red = [centre(second[panel], *divmod(cell, 3))[0] for cell in range(9)]
            wished = torch.softmax(logits, 0).sqrt()
            assert red == [round(255 - 235 * way) for way in wished.tolist()]
    assert changed == [False, True, True]


@pytest.mark.medium
def test_training_writes_one_picture_per_evaluation(tmp_path):
    accumulator = pytest.importorskip("tensorboard.backend.event_processing.event_accumulator")
    runs = {}
    for name, on in (("on", "true"), ("off", "false")):
        config = compose([*SMALL, f"logger.tensorboard={on}"], run_dir=str(tmp_path / name))
        runs[name] = LocalRuntime(config, tmp_path / name)
        runs[name].train()
    assert not (tmp_path / "off" / "tensorboard").exists()
    reader = accumulator.EventAccumulator(str(tmp_path / "on" / "tensorboard"))
    reader.Reload()
    assert reader.Tags()["images"] == [PICTURE]
    events = reader.Images(PICTURE)
    assert [event.step for event in events] == [10, 20]
    images = [decode(event.encoded_image_string) for event in events]
    for event, image in zip(events, images, strict=True):
        assert (event.height, event.width) == image.shape[:2]
    assert images[0].shape == images[1].shape and (images[0] != images[1]).any()
    pictures = make_pictures(Builder.of(runs["on"].config))
    assert pictures is not None
    last = pictures.draw(runs["on"].learner.acting_weights(), 20)
    np.testing.assert_array_equal(images[1], last)
    # Logging images does not affect training.
    left, right = (open_checkpoint(tmp_path / name) for name in ("on", "off"))
    for name, value in left.tensors("learner").items():
        assert torch.equal(value, right.tensors("learner")[name]), name


def test_games_without_cell_board_have_no_images():
    assert make_pictures(Builder.of(compose(["experiment=cartpole", "debug=smoke"]))) is None
    text = compose(["env=open_spiel", "env.game=nim", "debug=smoke"])
    assert make_pictures(Builder.of(text)) is None


@pytest.mark.parametrize("option", ["search.dynamics=rules", "evaluation.stop_early=true"])
def test_policy_images_support_rule_dynamics_and_early_stop(option):
    builder = Builder.of(compose([*SMALL, option, "evaluation.num_simulations=0"]))
    pictures = make_pictures(builder)
    assert pictures is not None
    network, search = pictures._agent.policies(
        pictures._observation, pictures._legal, pictures.states
    )
    for policy in (network, search):
        np.testing.assert_allclose(policy.sum(axis=1), 1, atol=1e-5)
        assert not policy[~pictures._legal].any()
    assert not pictures._agent.settings.stop_early
