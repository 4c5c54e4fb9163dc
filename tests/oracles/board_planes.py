"""The input planes of Go and Othello, from their definitions, with sets and OpenSpiel's rules."""

import numpy as np

SIDES = [(0, 1), (1, 0), (0, -1), (-1, 0)]
AROUND = [*SIDES, (1, 1), (1, -1), (-1, 1), (-1, -1)]


def points(state, player, channel):
    tensor = np.reshape(
        state.observation_tensor(player), state.get_game().observation_tensor_shape()
    )
    return {tuple(point) for point in np.argwhere(tensor[channel]).tolist()}


def near(region, steps):
    return {(row + down, column + right) for row, column in region for down, right in steps}


def regions(members, steps):
    left = set(members)
    while left:
        region = {min(left)}
        while added := near(region, steps) & left - region:
            region |= added
        left -= region
        yield region


def union(sets):
    return set().union(*sets)


def go_planes(state):
    mover, parameters = state.current_player(), state.get_game().get_parameters()
    size = parameters["board_size"]
    own, other, empty = (points(state, 0, channel) for channel in (mover, 1 - mover, 2))
    board = own | other | empty
    chains = [*regions(own, SIDES), *regions(other, SIDES)]
    planes = {"own": own, "opponent": other, "empty": empty}
    for count, name in enumerate(("one_liberty", "two_liberties", "three_liberties"), 1):
        planes[name] = union(c for c in chains if len(near(c, SIDES) & empty) == count)
    children = {divmod(a, size): state.child(a) for a in state.legal_actions() if a < size * size}
    planes["illegal"] = empty - children.keys()
    planes["captures"] = {
        p for p, child in children.items() if points(child, 0, 1 - mover) != other
    }
    planes["self_atari"] = {
        point
        for point in children.keys() - planes["captures"]
        for chain in regions(own | {point}, SIDES)
        if point in chain and len(near(chain, SIDES) & empty - {point}) == 1
    }
    planes["last_move"] = {divmod(action, size) for action in state.history()[-1:]} & board
    planes["last_pass"] = board if state.history()[-1:] == [size * size] else set()
    for name, stones, others in (("own_area", own, other), ("opponent_area", other, own)):
        planes[name] = stones | union(
            region
            for region in regions(empty, SIDES)
            if near(region, SIDES) & stones and not near(region, SIDES) & others
        )
    komi = parameters["komi"] if mover == 1 else -parameters["komi"]
    leads = len(planes["own_area"]) + komi > len(planes["opponent_area"])
    return planes | {"leads": board if leads else set()}


def flips(own, other, empty):
    """Returns the discs that each legal move flips."""
    found = {}
    for row, column in empty:
        for down, right in AROUND:
            line = [(row + n * down, column + n * right) for n in range(1, 9)]
            end = next(n for n, square in enumerate(line) if square not in other)
            if end > 0 and line[end] in own:
                found.setdefault((row, column), set()).update(line[:end])
    return found


def stable_discs(color, empty, board):
    def is_safe(row, column, down, right):
        line = {(row + n * down, column + n * right) for n in range(-7, 8)}
        sides = (row + down, column + right), (row - down, column - right)
        return not line & empty or any(side in stable or side not in board for side in sides)

    stable = set()
    while added := {d for d in color - stable if all(is_safe(*d, *step) for step in AROUND)}:
        stable |= added
    return stable


def othello_planes(state):
    empty, own, other = (points(state, state.current_player(), channel) for channel in range(3))
    board = own | other | empty
    moves, replies = flips(own, other, empty), flips(other, own, empty)
    assert moves.keys() == {divmod(action, 8) for action in state.legal_actions() if action < 64}
    return {
        "own": own,
        "opponent": other,
        "empty": empty,
        "own_moves": set(moves),
        "opponent_moves": set(replies),
        "flippable": union([*moves.values(), *replies.values()]),
        "stable": stable_discs(own, empty, board) | stable_discs(other, empty, board),
        "frontier": near(empty, AROUND) & (own | other),
        "odd_region": union(region for region in regions(empty, AROUND) if len(region) % 2),
        "edge": {square for square in board if {0, 7} & set(square)},
        "more_moves": board if len(moves) > len(replies) else set(),
        "more_discs": board if len(own) > len(other) else set(),
    }
