"""Custom features of 2048, backgammon and chess, checked against OpenSpiel's printed states."""

import re

import numpy as np
import pyspiel
import pytest

from muzero.config.compose import compose
from muzero.config.environments import OpenSpielConfig
from muzero.config.supports import fit_supports
from muzero.envs.open_spiel.batched import OpenSpielFrames, load_game


def frames_of(game: str, **changes) -> OpenSpielFrames:
    config = OpenSpielConfig(game=game, name=game, encoding="features", **changes)
    return OpenSpielFrames(load_game(config), config)


def positions(game: pyspiel.Game, seed: int, games: int = 1):
    """Yields each decision state of random games, with the state before the last chance event."""
    rng = np.random.default_rng(seed)
    for _ in range(games):
        state = game.new_initial_state()
        while not state.is_terminal():
            if state.is_chance_node():
                outcomes, chances = zip(*state.chance_outcomes(), strict=True)
                state.apply_action(int(rng.choice(outcomes, p=np.array(chances) / sum(chances))))
                continue
            yield state
            state.apply_action(int(rng.choice(state.legal_actions())))


def board_of(state: pyspiel.State) -> np.ndarray:
    return np.array([[int(cell) for cell in line.split()] for line in str(state).splitlines()])


def test_tiles_have_one_plane_per_power_of_two() -> None:
    frames = frames_of("2048")
    assert frames.spec.frame_shape == (14, 4, 4) and frames.spec.frame_dtype == np.bool_
    largest = 0
    for state in positions(load_game(OpenSpielConfig(game="2048", name="x")), 0, games=3):
        frame, board = frames.frame(state)[:12], board_of(state)
        largest = max(largest, int(board.max()))
        assert (frame.sum(0) == 1).all()
        values = np.array([0, *(2**e for e in range(1, 12))])
        np.testing.assert_array_equal(values[frame.argmax(0)], board)
    assert largest >= 64


def test_newest_tile_has_its_own_chance_channels() -> None:
    frames = frames_of("2048")
    assert frames.spec.chance_channels == (12, 13)
    seen = set()
    for state in positions(load_game(OpenSpielConfig(game="2048", name="x")), 3, games=3):
        last = state.full_history()[-1]
        assert last.player == pyspiel.PlayerId.CHANCE
        before = load_game(OpenSpielConfig(game="2048", name="x")).new_initial_state()
        for action in state.history()[:-1]:
            before.apply_action(action)
        text = before.action_to_string(before.current_player(), last.action)
        value, row, column = map(int, re.findall(r"\d+", text))
        expected = np.zeros((2, 4, 4))
        expected[value // 2 - 1, row - 1, column - 1] = 1
        np.testing.assert_array_equal(frames.frame(state)[[12, 13]], expected)
        seen.add((value, row, column))
    assert len(seen) > 20


@pytest.mark.parametrize(("max_tile", "planes"), [(2, 5), (4, 5), (64, 9), (8192, 16)])
def test_planes_cover_the_largest_tile(max_tile: int, planes: int) -> None:
    frames = frames_of("2048", parameters={"max_tile": max_tile})
    assert frames.spec.frame_shape == (planes, 4, 4)


def slide(board: np.ndarray, action: int) -> np.ndarray:
    """Reference 2048 move: up, right, down or left; each tile merges once."""
    turned = np.rot90(board, (1, 2, 3, 0)[action])  # so that tiles slide to the left
    rows = []
    for row in turned.tolist():
        tiles, merged = [tile for tile in row if tile], []
        while tiles:
            tile = tiles.pop(0)
            if tiles and tiles[0] == tile:
                tile += tiles.pop(0)
            merged.append(tile)
        rows.append(merged + [0] * (len(row) - len(merged)))
    return np.rot90(np.array(rows), -(1, 2, 3, 0)[action])


def test_tile_symmetries_commute_with_moves() -> None:
    """Under reference rules that match OpenSpiel's, each symmetry commutes with each move."""
    symmetries = frames_of("2048").spec.symmetries
    assert symmetries is not None and len(symmetries) == 8
    assert len({tuple(actions) for actions in symmetries.actions.tolist()}) == 8
    legal = 0
    for state in positions(load_game(OpenSpielConfig(game="2048", name="x")), 1):
        board = board_of(state)
        for action in range(4):
            after = slide(board, action)
            # OpenSpiel withholds a move that would only merge into a tile merged by the move
            # before.
            if action in state.legal_actions():
                assert not np.array_equal(after, board)
                np.testing.assert_array_equal(board_of(state.child(action)), after)
                legal += 1
            for number, cells in enumerate(symmetries.cells):
                turned = slide(
                    board.reshape(-1)[cells].reshape(4, 4), int(symmetries.actions[number, action])
                )
                np.testing.assert_array_equal(turned, after.reshape(-1)[cells].reshape(4, 4))
    assert legal > 100


def test_backgammon_features_match_the_printed_state() -> None:
    frames = frames_of("backgammon")
    assert frames.spec.frame_shape == (210,) and frames.spec.turn_order == "repeated"
    assert frames.spec.chance_channels == tuple(range(196, 208))  # the dice
    seen_extra = seen_bar = seen_off = 0
    for state in positions(load_game(OpenSpielConfig(game="backgammon", name="x")), 2, games=2):
        text, mover = str(state), state.current_player()
        frame = frames.frame(state)
        points = frame[:192].reshape(2, 24, 4)
        counts = points[..., :3] @ [1, 2, 3] + 2 * points[..., 3] + 3 * (points[..., 3] > 0)
        for place, player in enumerate((mover, 1 - mover)):
            expected = [state.board(player, point) for point in range(24)]
            np.testing.assert_array_equal(counts[place], expected)
        marks = "xo"
        bar = re.search(r"Bar:(.*)", text)[1]
        off = [int(number) for number in re.search(r"X: (\d+), O: (\d+)", text).groups()]
        for place, player in enumerate((mover, 1 - mover)):
            assert frame[192 + place] * 2 == bar.count(marks[player])
            assert frame[194 + place] * 15 == pytest.approx(off[player])
        dice = re.search(r"Dice: (\d)(\d)", text).groups()
        for place, number in enumerate(dice):
            one_hot = frame[196 + 6 * place : 202 + 6 * place]
            assert one_hot.sum() == 1 and one_hot[int(number) - 1] == 1
        extra = int(re.search(r"Extra turn: (\d)", text)[1])
        assert frame[208] == extra and frame[209] == mover
        seen_extra, seen_bar = seen_extra + extra, seen_bar + ("x" in bar or "o" in bar)
        seen_off += sum(off) > 0
    assert min(seen_extra, seen_bar, seen_off) > 3


def test_backgammon_action_factors_are_checker_points() -> None:
    """A digit of the action index denotes the same point in every action of a player."""
    game = load_game(OpenSpielConfig(game="backgammon", name="x"))
    factors = frames_of("backgammon").spec.action_factors
    assert (
        factors
        == OpenSpielFrames(game, OpenSpielConfig(game="backgammon", name="x")).spec.action_factors
    )
    met: dict[tuple[int, int], set[int]] = {}
    for state in positions(game, 2, games=3):
        player = state.current_player()
        for action in state.legal_actions():
            low_first, second, first = np.unravel_index(action, factors)
            checkers = state.spiel_move_to_checker_moves(player, action)
            for digit, checker in zip((first, second), checkers, strict=True):
                met.setdefault((player, int(digit)), set()).add(checker.pos)
            # Both dice are given; the flag says which one moves which checker.
            numbers = [checker.num for checker in checkers if checker.pos >= 0]
            if len(numbers) == 2:
                assert low_first == (numbers[0] < numbers[1])
    assert len(met) > 45 and all(len(points) == 1 for points in met.values())
    for player in (0, 1):
        points = [next(iter(p)) for (who, _), p in met.items() if who == player]
        assert len(points) == len(set(points))


def planes_of_fen(text: str) -> np.ndarray:
    """Parses FEN into `[12, 8, 8]` planes from the mover's perspective, own pieces first."""
    board, mover, *_ = text.split()
    planes = np.zeros((12, 8, 8), np.bool_)
    for rank, row in zip(range(7, -1, -1), board.split("/"), strict=True):
        for file, piece in enumerate(re.sub(r"\d", lambda digit: " " * int(digit[0]), row)):
            if piece != " ":
                is_others = piece.isupper() != (mover == "w")
                place = rank if mover == "w" else 7 - rank
                planes[6 * is_others + "kqrbnp".index(piece.lower()), place, file] = True
    return planes


@pytest.mark.parametrize("name", ["chess", "antichess"])
def test_pieces_are_encoded_from_the_movers_perspective(name: str) -> None:
    frames = frames_of(name)
    assert frames.spec.frame_shape[1:] == (8, 8) and frames.spec.frame_dtype == np.bool_
    most_idle = 0
    for state in positions(load_game(OpenSpielConfig(game=name, name="x")), 4, games=4):
        frame, text = frames.frame(state), str(state)
        np.testing.assert_array_equal(frame[:12], planes_of_fen(text))
        mover, castling, _, idle, _ = text.split()[1:]
        most_idle = max(most_idle, int(idle))
        assert [plane.any() for plane in frame[13:16]] == [int(idle) >= n for n in (25, 50, 75)]
        if name == "chess":
            own, others = ("QK", "qk") if mover == "w" else ("qk", "QK")
            assert [plane.all() for plane in frame[16:20]] == [c in castling for c in own + others]
    assert most_idle > 25 or name == "antichess"  # whose games are short


def test_repeated_position_is_encoded() -> None:
    frames = frames_of("chess")
    state = load_game(OpenSpielConfig(game="chess", name="x")).new_initial_state()
    seen = [frames.frame(state)[12].any()]
    for move in ("Nf3", "Nf6", "Ng1", "Ng8"):
        state.apply_action(state.string_to_action(move))
        seen.append(frames.frame(state)[12].any())
    assert seen == [False, False, False, False, True]


def test_antichess_action_factors_are_square_and_move() -> None:
    spec = frames_of("antichess").spec
    assert np.prod(spec.action_factors) == spec.num_actions
    ways: dict[int, set[tuple[int, int]]] = {}
    for state in positions(load_game(OpenSpielConfig(game="antichess", name="x")), 5, games=6):
        black = state.current_player() == 0
        for action in state.legal_actions():
            square, way = divmod(action, spec.action_factors[1])
            after = state.child(action)
            moved = planes_of_fen(str(state))[:6].any(0) & ~planes_of_fen(str(after))[6:, ::-1].any(
                0
            )
            (rank,), (file,) = np.nonzero(moved)
            assert square == 8 * file + rank, (str(state), action, black)
            ways.setdefault(way, set()).add((rank, file))
    assert len(ways) > 30


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        (
            {"game": "tic_tac_toe"},
            "for 2048, antichess, backgammon, chess, go, othello only, not for tic_tac_toe",
        ),
        (
            {"game": "2048", "frame_shape": [1, 4, 4]},
            r"env\.frame_shape=\[1, 4, 4\] applies only to OpenSpiel",
        ),
    ],
)
def test_unavailable_features_are_rejected(changes: dict, words: str) -> None:
    config = OpenSpielConfig(**{"name": "x", "encoding": "features", **changes})
    with pytest.raises(ValueError, match=words):
        OpenSpielFrames(load_game(config), config)


def test_openspiel_tensor_is_the_default() -> None:
    config = OpenSpielConfig(game="2048", name="x")
    frames = OpenSpielFrames(load_game(config), config)
    assert frames.spec.frame_shape == (16,) and frames.spec.symmetries is None


def test_2048_preset_covers_tiles_and_rewards_beyond_2048() -> None:
    config = compose(["env=2048", "network=mlp"])
    game = load_game(config.env)
    spec, largest = OpenSpielFrames(game, config.env).spec, game.get_parameters()["max_tile"]
    assert largest == 16384 and spec.chance_channels[0] == largest.bit_length()
    assert spec.max_episode_steps > largest  # a move adds at least 2 to the sum of the tiles
    value, reward = fit_supports(config.network, spec.return_bounds)
    assert value.reach >= 13 * largest and reward.reach >= 1.5 * largest
