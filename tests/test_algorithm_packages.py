"""The tables name the parts of `muzero/algorithms/` as text, which no type checker follows."""

from dataclasses import astuple
from pkgutil import resolve_name

import pytest

from muzero.algorithms.action_values.network import ActionValueNetwork
from muzero.algorithms.seats.play import API
from muzero.config.algorithms import ALGORITHMS, own_network, read_reports
from muzero.network.mlp import MLPNetwork
from muzero.play.document import read_page


def parts_of(name: str) -> list[str]:
    row = ALGORITHMS[name]
    groups = [each for each in (row.choices, row.factories, row.network, row.reports) if each]
    values = [row.fit, row.requirements, *(x for group in groups for x in astuple(group))]
    return [*(x for x in values if isinstance(x, str)), *row.choices.rules]


@pytest.mark.parametrize("name", ALGORITHMS)
def test_every_named_part_exists(name):
    assert all(callable(resolve_name(part)) for part in parts_of(name))


@pytest.mark.parametrize("name", ["seats", "action_values"])
def test_parts_that_no_other_algorithm_uses_are_in_its_package(name):
    own = set(parts_of(name)) - set(parts_of("latent"))
    assert {part.split(".")[2] for part in own} == {name}
    assert all(part.startswith("muzero.algorithms.") for part in own)


def test_only_the_exact_class_has_an_algorithms_kernels():
    class Subclass(ActionValueNetwork):
        pass

    assert own_network(ActionValueNetwork) is ALGORITHMS["action_values"].network
    assert own_network(Subclass) is None
    assert own_network(MLPNetwork) is None


def test_an_objective_of_zero_is_not_mistaken_for_an_unknown_report():
    assert read_reports("objective", {"evaluation/exploitability": 0.0}) == 0.0
    assert read_reports("objective", {"evaluation/score_mean": 1.0}) is None
    assert read_reports("describe", {"episodes": 3}) is None


def test_the_page_of_seats_includes_its_own_and_the_shared_files():
    page = read_page(API.page, API.package)
    assert read_page("seats.js", API.package) in page
    assert read_page("common.js") in page
