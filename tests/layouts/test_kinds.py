"""Each layout has the interface of one kind of task, and the config agrees without importing it."""

import ast
import inspect
from itertools import product

import pytest

from muzero.config.environments import AtariConfig, GymConfig
from muzero.config.schema import NETWORKS
from muzero.layouts import base
from muzero.layouts.base import BaseLayout, GameLayout, Layout, TrackedLayout
from muzero.layouts.custom import CustomLayout
from muzero.layouts.registry import all_layouts, built_in_layouts, network_layout, tracked_layout

KINDS = (GameLayout, Layout, TrackedLayout)


def members(kind):
    return {name for name in dir(kind) if not name.startswith("_")}


@pytest.mark.parametrize("layout", [*built_in_layouts(), CustomLayout])
def test_a_layout_has_no_member_of_another_kind(layout):
    own = [kind for kind in KINDS if issubclass(layout, kind)]
    assert (GameLayout in own) != (Layout in own)
    foreign = set().union(*map(members, KINDS)) - set().union(*map(members, own))
    assert foreign and not foreign & members(layout)


@pytest.mark.parametrize("kind", NETWORKS)
def test_the_config_knows_what_the_layout_of_a_network_offers(kind):
    for encoder, transition in product(("auto", "flat", "grid"), ("latent", "changes")):
        network = NETWORKS[kind](encoder=encoder, transition=transition)
        layout = network_layout(network, Layout)
        assert network.is_scalar == (layout is not None)
        is_binary = layout is not None and layout.has_binary_states
        assert network.may_compare_states == (is_binary or layout is CustomLayout)
        assert network_layout(network, BaseLayout) or not network.reads_layout


@pytest.mark.parametrize("adapter", [AtariConfig, GymConfig])
def test_a_tracked_layout_is_selected_by_the_setting_of_its_name(adapter):
    assert tracked_layout(adapter()) is None
    for name, layout in all_layouts(TrackedLayout).items():
        assert tracked_layout(adapter(**{name: True})) is layout


def test_the_interfaces_import_higher_layers_only_for_annotations():
    tree = ast.parse(inspect.getsource(base))
    tree.body = [x for x in tree.body if not ast.unparse(x).startswith("if TYPE_CHECKING:")]
    imported = {x.module for x in ast.walk(tree) if isinstance(x, ast.ImportFrom)}
    assert {name for name in imported if name.startswith("muzero")} == {"muzero.layouts.plain"}
