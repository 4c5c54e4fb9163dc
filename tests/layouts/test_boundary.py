"""Code outside `muzero/layouts/` calls a layout, and never asks which one it has."""

import ast
from pathlib import Path

import pytest

import muzero
from muzero.layouts.registry import BUILT_IN

ROOT = Path(muzero.__file__).parents[1]
EXEMPT = {
    "muzero/config/environments.py": "the property that reads the setting env.sprites",
    "muzero/config/networks.py": "the property that reads the setting network.transition",
    "muzero/inference/compiled.py": "the table of kernels",
}
KERNELS = ("muzero/inference/board_evaluator.py", "muzero/inference/grid_evaluator.py")
CLASSES = {"Grid", "TiledGrid", "Counts", "Sprites", "BoardNetwork", "CountNetwork", "GridNetwork"}
CLASSES |= {"TableNetwork", "SpriteNetwork"}
OWNERS = ("spec", "config", "env", "task", "derived")


def names_layout(node):
    if isinstance(node, ast.Tuple | ast.List | ast.Set):
        return any(map(names_layout, node.elts))
    return isinstance(node, ast.Constant) and node.value in BUILT_IN


def is_branch(node):
    match node:
        case ast.Compare(left=ast.Attribute(attr="transition"), comparators=[other]):
            return ast.unparse(other) == "'changes'"  # that is `network.reads_layout`
        case ast.Compare(left=left, comparators=others):
            # `grid` is also an image encoder of the latent model.
            return any(map(names_layout, [left, *others])) and "encoder" not in ast.unparse(node)
        case ast.MatchValue(value=value):
            return names_layout(value)
        case ast.Attribute(value=owner, attr=name) if name in (*BUILT_IN, "custom_layout"):
            return ast.unparse(owner).lower().endswith(OWNERS)
        case ast.Attribute(attr=name):
            return name in {f"has_{each}" for each in BUILT_IN}
        case ast.Call(func=ast.Name(id="getattr" | "hasattr"), args=[_, name, *_]):
            return names_layout(name)
        case ast.Name(id=name):
            return name in CLASSES
    return False


def branches(source):
    return [node.lineno for node in ast.walk(ast.parse(source)) if is_branch(node)]


@pytest.mark.parametrize(
    "source",
    [
        "spec.grid is not None",
        "model.spec.sprites",
        "config.env.has_sprites",
        "layout.name == 'table'",
        "config.network.transition != 'changes'",
        "kind in ('grid', 'custom')",
        "'board' in saved",
        "getattr(config, 'sprites', False)",
        "isinstance(network, GridNetwork)",
    ],
)
def test_each_kind_of_branch_is_found(source):
    assert branches(source) == [1]


@pytest.mark.medium
def test_no_other_code_branches_on_a_layout():
    found = []
    for package in ("muzero", "mcts", "reanalyze"):
        for path in sorted((ROOT / package).rglob("*.py")):
            name = path.relative_to(ROOT).as_posix()
            is_kernel = name.startswith("muzero/accel/") or name in KERNELS
            if not (name.startswith("muzero/layouts/") or is_kernel or name in EXEMPT):
                found += [f"{name}:{line}" for line in branches(path.read_text(encoding="utf-8"))]
    assert found == []
