"""Export of a search tree as a dictionary, DOT graph, text outline or principal variation."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from mcts.base import ROOT_INDEX
from mcts.recorded_tree import AnyTree

ActionNames = Sequence[str] | Callable[[int], str] | None
CHANCE = "chance"


def to_dict(tree: AnyTree, row: int = 0, *, max_depth: int | None = None) -> dict[str, Any]:
    """Return the tree of one row as nested, JSON-serializable dictionaries.

    Each node has `node`, `visits`, `value` (the mean, for the player to move), `network_value` and
    `children` (most visited first). Non-root nodes also have the `action`, `prior`, `reward`,
    `discount` and `q` of their incoming edge, for the player who moved. If the search has chance
    nodes, `kind` is `decision` or `chance`, and `action` below a chance node is an outcome. Nodes
    deeper than `max_depth` are omitted.
    """
    parents, actions, depths = tree.parents[row], tree.actions[row], tree.depths[row]
    visits, values, raw_values = tree.visits[row], tree.values[row], tree.raw_values[row]
    rewards, discounts = tree.rewards[row], tree.discounts[row]
    priors, q = tree.edge_priors[row], tree.edge_q[row]
    records: dict[int, dict[str, Any]] = {}
    children: list[tuple[int, dict[str, Any]]] = []
    for node in range(len(parents)):
        parent, action = int(parents[node]), int(actions[node])
        is_root = node == ROOT_INDEX
        if not is_root and (parent < 0 or (max_depth is not None and depths[node] > max_depth)):
            continue
        record: dict[str, Any] = {"node": node}
        if tree.has_chance:
            record["kind"] = CHANCE if depths[node] % 2 == 1 else "decision"
        if not is_root:
            record["action"] = action
            record["prior"] = float(priors[node])
            record["reward"] = float(rewards[node])
            record["discount"] = float(discounts[node])
            record["q"] = float(q[node])
        record["visits"] = int(visits[node])
        record["value"] = float(values[node])
        record["network_value"] = float(raw_values[node])
        record["children"] = []
        records[node] = record
        if not is_root:
            children.append((parent, record))
    for parent, record in children:
        records[parent]["children"].append(record)
    for record in records.values():
        record["children"].sort(key=lambda child: (-child["visits"], child["action"]))
    return records[ROOT_INDEX]


def principal_variation(tree: AnyTree, row: int = 0) -> list[int]:
    """Return the actions along the most visited path from the root of one row.

    Ties go to the higher Q-value. With chance nodes, actions and outcomes alternate.
    """
    record = to_dict(tree, row)
    actions: list[int] = []
    while record["children"]:
        record = max(record["children"], key=lambda child: (child["visits"], child["q"]))
        actions.append(record["action"])
    return actions


def to_text(
    tree: AnyTree,
    row: int = 0,
    *,
    max_depth: int | None = 3,
    min_visits: int = 1,
    action_names: ActionNames = None,
    outcome_names: ActionNames = None,
) -> str:
    """Return the tree of one row as an indented outline with one node per line."""
    root = to_dict(tree, row, max_depth=max_depth)
    lines = [f"root  visits {root['visits']}  value {root['value']:+.3f}"]
    for depth, _, child, name in _edges(root, min_visits, action_names, outcome_names):
        lines.append(
            f"{'  ' * depth}{name}  visits {child['visits']}  "
            f"q {child['q']:+.3f}  prior {child['prior']:.3f}"
        )
    return "\n".join(lines) + "\n"


def to_dot(
    tree: AnyTree,
    row: int = 0,
    *,
    max_depth: int | None = 3,
    min_visits: int = 1,
    action_names: ActionNames = None,
    outcome_names: ActionNames = None,
) -> str:
    """Return the tree of one row as a Graphviz graph.

    Nodes show their visit count and value; edges show the action, Q-value and prior.
    """
    root = to_dict(tree, row, max_depth=max_depth)
    lines = ["digraph search {", "  node [shape=box, fontname=monospace];", _dot_node(root)]
    for _, record, child, name in _edges(root, min_visits, action_names, outcome_names):
        label = name.replace("\\", "\\\\").replace('"', '\\"')
        lines.append(
            f"  n{record['node']} -> n{child['node']} "
            f'[label="{label}\\nq {child["q"]:+.3f}\\nprior {child["prior"]:.3f}"];'
        )
        lines.append(_dot_node(child))
    lines.append("}")
    return "\n".join(lines) + "\n"


def _dot_node(record: dict[str, Any]) -> str:
    return (
        f'  n{record["node"]} [label="visits {record["visits"]}\\nvalue {record["value"]:+.3f}"];'
    )


def _edges(
    record: dict[str, Any],
    min_visits: int,
    action_names: ActionNames,
    outcome_names: ActionNames,
    depth: int = 1,
) -> Iterator[tuple[int, dict[str, Any], dict[str, Any], str]]:
    """Yield (depth, parent, child, name) for each edge below `record`, depth first."""
    for child in record["children"]:
        if child["visits"] >= min_visits:
            yield depth, record, child, _name(record, child["action"], action_names, outcome_names)
            yield from _edges(child, min_visits, action_names, outcome_names, depth + 1)


def _name(
    record: dict[str, Any], action: int, action_names: ActionNames, outcome_names: ActionNames
) -> str:
    """Return the name of an action, or of an outcome if `record` is a chance node."""
    is_outcome = record.get("kind") == CHANCE
    names = outcome_names if is_outcome else action_names
    if names is None:
        return f"outcome {action}" if is_outcome else str(action)
    return names(action) if callable(names) else names[action]
