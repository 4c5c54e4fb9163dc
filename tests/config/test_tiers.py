"""The tiers of the settings."""

import re
from collections import Counter
from fnmatch import filter as matching
from pathlib import Path

import pytest

from muzero.cli.hydra_main import hydra_main
from muzero.config.sources import read_yaml
from muzero.config.store import config_dir
from muzero.config.tiers import CORE, EXPERIMENTAL, INTERNAL, all_settings, tier_of


def test_every_listed_name_exists_and_is_in_one_tier() -> None:
    settings = all_settings()
    for tier, listed in (("core", CORE), ("experimental", EXPERIMENTAL), ("internal", INTERNAL)):
        for section, patterns in listed.items():
            for pattern in patterns.split():
                found = matching(settings, f"{section}.{pattern}".removeprefix("."))
                assert {tier_of(name) for name in found} == {tier}, (section, pattern)


def test_core_tier_stays_small() -> None:
    assert 40 <= sum(tier_of(name) == "core" for name in all_settings()) <= 60


def test_what_a_third_of_the_recipes_change_is_core() -> None:
    recipes = [read_yaml(path) for path in Path(config_dir(), "experiment").glob("*.yaml")]
    counts = Counter(
        f"{section}.{name}"
        for recipe in recipes
        for section in recipe.keys() - {"defaults"}
        for name in recipe[section]
    )
    common = [name for name, count in counts.items() if 3 * count >= len(recipes)]
    assert len(common) > 10
    assert [name for name in common if tier_of(name) != "core"] == []


def test_unlisted_setting_is_advanced() -> None:
    assert tier_of("search.pb_c_init") == tier_of("learner.added_later") == "advanced"


def test_help_lists_each_setting_under_its_tier(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as exited:
        hydra_main(lambda config: None, ["--help"])
    assert not exited.value.code
    core, _, rest = capsys.readouterr().out.partition("Advanced settings")
    advanced, _, experimental = rest.partition("Experimental settings")
    texts = {"core": core, "advanced": advanced, "experimental": experimental}
    for name in all_settings():
        if tier_of(name) != "internal":
            assert name.rpartition(".")[2] in texts[tier_of(name)], name
    assert not re.search(r"leaf_cost|imagined_lambda|reward_unit", core + rest)
    assert "reuse_subtree" not in core + advanced
