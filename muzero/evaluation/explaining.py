"""Presents the decision for one position as a `Choice`, in the environment's own actions."""

import numpy as np

from mcts.base import BoolArray, FloatArray
from muzero.envs.actions import ActionSpec
from muzero.envs.seats import masked_softmax
from muzero.evaluation.acting import Actor, Decision
from muzero.evaluation.choice import Choice
from muzero.evaluation.saved_tree import SavedTree
from muzero.evaluation.translator import Positions, Translator, action_key, only_action
from muzero.planning.planner import Move


def searched_choice(
    actor: Actor, translator: Translator, decision: Decision, seen: Positions, spec: ActionSpec
) -> Choice:
    """Presents the result of the tree search, or of the policy."""
    assert decision.searched is not None
    root, legal, output, searched, _ = decision.searched
    tree = None
    if searched is None or output is None:
        slots = np.flatnonzero(legal[0] & (not spec.is_row))
        actions = slots  # without a search, candidate indices are the actions themselves
        policy: FloatArray = masked_softmax(root.prior_logits, legal)
    else:
        slots = np.flatnonzero(output.policy[0] if spec.is_row else legal[0])
        actions = actor.slots.first_row(slots)
        policy = output.policy
        tree = SavedTree.of(
            searched,
            first_action=translator.first_action,
            unit=translator.unit,
            rows=actor.slots.rows_of(searched),
            named=translator.named,
        )

    (player,) = np.broadcast_to(seen.to_play, 1).tolist()
    actions, best = (seen.numbering.actions(each, player) for each in (actions, decision.actions))
    names = [action_key(action) for action in translator.named(actions)] if len(slots) else []
    visits = [] if output is None else output.visits[0, slots].tolist()
    return Choice(
        action=only_action(translator.named(best)),
        value=float(decision.values[0]) * translator.unit,
        visits=dict(zip(names, visits, strict=False)),
        policy=dict(zip(names, policy[0, slots].tolist(), strict=True)),
        tree=None if tree is None else tree.renumbered(seen.numbering, player),
    )


def planned_choice(
    actor: Actor, translator: Translator, moves: list[Move], legal: BoolArray
) -> Choice:
    """Presents a plan as a tree with a single line, each of whose nodes is one visit."""
    assert actor.planner is not None
    actions = np.array([move.action for move in moves], np.int32)
    line = translator.named(actions)
    values = translator.unit * np.array([move.value for move in moves], np.float32)
    tree = SavedTree.of_line(
        actions + translator.first_action,
        line,
        values,
        actor.planner.model.network.discount,
    )
    allowed = np.flatnonzero(legal).astype(np.int32)
    names = map(action_key, translator.named(allowed))
    policy = dict(zip(names, (1.0 * (allowed == actions[0])).tolist(), strict=True))
    return Choice(
        action=only_action(line[:1]),
        value=float(values[0]),
        visits={name: len(moves) * int(chosen) for name, chosen in policy.items()},
        policy=policy,
        tree=tree,
    )
