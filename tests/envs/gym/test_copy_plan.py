"""A `CopyPlan` makes the same copies as `copy.deepcopy`."""

import pickle
from collections import OrderedDict, defaultdict, deque, namedtuple
from copy import deepcopy
from dataclasses import dataclass
from enum import Enum

import numpy as np
from gymnasium import spaces

from muzero.envs.gym.copy_plan import CopyPlan

Pair = namedtuple("Pair", "first second")


class Colour(Enum):
    RED = 1


class Card:
    def __init__(self, *marks):
        self.marks = list(marks)

    def mark(self):
        self.marks.append("marked")


@dataclass(slots=True)
class Slotted:
    held: list


class PartlySlotted(Card):
    __slots__ = ("extra",)


class Hand(list):
    pass


class Forgetful:
    def __init__(self):
        self.cache = [1]

    def __getstate__(self):
        return {"cache": []}


class Counted:
    generation = 0

    def __deepcopy__(self, memo):
        copy = Counted()
        copy.generation = self.generation + 1
        return copy


def table():
    """Returns an object with aliases and a cycle that pass through parts of every kind."""
    root, card, pile = Card(), Card(1), [0]
    partly = PartlySlotted(2)
    partly.extra = pile
    vars(root).update(
        owner=root,
        card=card,
        pile=pile,
        board=np.zeros((2, 3), order="F"),
        objects=np.array([card, None]),
        nested=[[1, 2], {"card": card, (1, Colour.RED): deque([pile], maxlen=2)}, bytearray(2)],
        by_card={card: pile},
        cards={card},
        numbers={1, 2},
        tuples=((1, 2), (pile,), Pair(card, 0)),
        others=[Slotted(pile), partly, Hand([card]), OrderedDict(a=pile), defaultdict(list)],
        hooks=[Forgetful(), Counted()],
        method=card.mark,
        rng=np.random.default_rng(1),
        space=spaces.Dict(a=spaces.Discrete(3, start=1), b=spaces.Box(0.0, 1.0, (2,))),
    )
    return root


def change(root):
    root.method()
    root.pile.append(1)
    root.board += 1
    root.nested[0].clear()
    root.nested[2][0] = 7
    root.numbers.add(3)
    root.others[4]["new"].append(root.rng.random())
    root.space["b"].low[0] = -1.0


def test_copies_behave_like_deep_copies_and_leave_the_original_alone():
    original = table()
    before, plan = pickle.dumps(original), CopyPlan(original, {})
    expected = deepcopy(original)
    change(expected)
    for _ in range(2):
        copy = plan.copy()
        change(copy)
        assert pickle.dumps(original) == before
        assert copy.owner is copy and copy.card.marks == [1, "marked"]
        cards = copy.objects[0], copy.nested[1]["card"], *copy.by_card, *copy.cards
        assert all(each is copy.card for each in (*cards, copy.tuples[2].first, *copy.others[2]))
        slotted, partly, _, ordered, lists = copy.others
        piles = copy.nested[1][1, Colour.RED][0], copy.tuples[1][0], *copy.by_card.values()
        assert all(each is copy.pile for each in (*piles, slotted.held, partly.extra, ordered["a"]))
        assert lists == expected.others[4] and copy.space == expected.space
        assert copy.board.flags.f_contiguous and (copy.board == 1).all()
        assert copy.nested[1][1, Colour.RED].maxlen == 2
        assert (copy.hooks[0].cache, copy.hooks[1].generation) == ([], 1)


def test_shared_parts_are_not_copied_wherever_they_are():
    original = table()
    copy = CopyPlan(original, {id(original.pile): original.pile}).copy()
    assert copy.pile is copy.others[0].held is original.pile


def test_parts_are_paired_with_their_copies_also_inside_unknown_ones():
    original = Card(Slotted([np.random.default_rng(0)]), [1])
    copy, pairs = CopyPlan(original, {}).copy_with_parts()
    made = {id(own): new for own, new in pairs}
    assert made[id(original.marks[0].held[0])] is copy.marks[0].held[0]
    assert made[id(original.marks[1])] is copy.marks[1]
