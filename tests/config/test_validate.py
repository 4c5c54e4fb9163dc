"""Invalid configs are rejected with the setting, its value and a fix, all problems at once."""

import math
import typing
from collections.abc import Callable
from dataclasses import Field, fields, is_dataclass
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from muzero.config import validate
from muzero.config.checks.facts import Facts
from muzero.config.environments import AtariConfig, GymConfig, OpenSpielConfig
from muzero.config.limits import Range, choices_of, range_of
from muzero.config.networks import MLPConfig
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import VARIANTS, Config
from muzero.config.validate import check
from tests.config.messages import problems


def make_config(**sections: dict[str, Any]) -> Config:
    """Returns the defaults for tic-tac-toe with an MLP, changed by `section={setting: value}`."""
    config = Config(
        env=OpenSpielConfig(game="tic_tac_toe", name="tictactoe"),
        network=MLPConfig(
            value_support_max=1.0,
            value_support_size=3,
            reward_support_max=1.0,
            support_transform=False,
        ),
        run_dir="runs/x",
    )
    for section, values in sections.items():
        for name, value in values.items():
            setattr(getattr(config, section), name, value)
    return config


def test_defaults_are_valid() -> None:
    assert problems(make_config()) == []
    check(make_config(), num_players=2, return_bounds=(-1.0, 1.0), max_episode_steps=9)


def section_kinds(section: str) -> list[type]:
    """Returns the classes that a section may have; `Config` for the top level."""
    if not section:
        return [Config]
    return (
        list(VARIANTS[section].values())
        if section in VARIANTS
        else [Config.__annotations__[section]]
    )


def all_settings() -> list[tuple[str, type, Any, Field[Any]]]:
    """Section, its class, type and field of every setting of every kind of section."""
    sections = [field.name for field in fields(Config) if is_dataclass(field.type)]
    return [
        (section, kind, typing.get_type_hints(kind)[field.name], field)
        for section in ("", *sections)
        for kind in section_kinds(section)
        for field in fields(kind)
        if field.name not in sections
    ]


LIMITED = [setting for setting in all_settings() if range_of(setting[3])]
CHOSEN = [setting for setting in all_settings() if choices_of(setting[3])]
FREE_TEXT = {
    *("interface", "factory", "target", "info_keys", "paths", "explicit"),
    *("kind", "name", "game", "id", "device", "address", "num_workers"),
    *("opponents", "wandb_project", "run_dir", "resume", "init_from", "folder", "player"),
    "label",
}
"""Free-form strings. `kind` is checked against the section's class."""


def name_of(setting: tuple[str, type, Any, Field[Any]]) -> str:
    return f"{setting[0]}.{setting[3].name}".removeprefix(".")


def config_with(setting: tuple[str, type, Any, Field[Any]], value: Any) -> Config:
    """Returns a valid config in which only this setting is changed."""
    config, (section, kind, _, field) = make_config(), setting
    if section in VARIANTS and type(getattr(config, section)) is not kind:
        setattr(config, section, kind(**({"name": "x"} if section == "env" else {})))
    part = getattr(config, section) if section else config
    setattr(part, field.name, [value] if isinstance(getattr(part, field.name), list) else value)
    return config


def leaf_types(hint: Any) -> set[Any]:
    arguments = typing.get_args(hint)
    return set().union(*map(leaf_types, arguments)) if arguments else {hint}


def test_every_number_has_a_range_and_every_string_its_choices() -> None:
    for setting in all_settings():
        _, _, hint, field = setting
        if typing.get_origin(hint) is dict:
            continue  # validated by the environment adapter
        kinds = leaf_types(hint)
        assert bool(range_of(field)) == bool(kinds & {int, float}), name_of(setting)
        is_text = bool(choices_of(field)) or field.name in FREE_TEXT
        assert is_text == (str in kinds), name_of(setting)


@pytest.mark.parametrize("setting", CHOSEN, ids=name_of)
def test_every_choice_is_checked(setting: tuple[str, type, Any, Field[Any]]) -> None:
    (problem,) = [
        line
        for line in problems(config_with(setting, "banana"))
        if line.startswith(f"{name_of(setting)} is 'banana'; it must be ")
    ]
    assert all(choice in problem for choice in choices_of(setting[3]))


@pytest.mark.parametrize("outside", [math.nan, math.inf, -math.inf])
def test_every_range_is_checked(outside: float) -> None:
    for setting in LIMITED:
        name = name_of(setting)
        found = problems(config_with(setting, outside))
        assert any(line.startswith(f"{name} is ") for line in found), name


def test_contrastive_loss_requires_shift_ema_and_projection() -> None:
    found = problems(make_config(learner={"contrastive_loss_weight": 2.0}))
    missing = ("learner.max_shift", "learner.average_decay", "network.projection_size")
    for line, name in zip(found, missing, strict=True):
        assert line.startswith(f"learner.contrastive_loss_weight is 2, but {name} is 0")


def test_messages_of_ranges() -> None:
    (problem,) = problems(make_config(learner={"num_unroll_steps": 0}))
    assert problem == "learner.num_unroll_steps is 0; it must be at least 1"
    (problem,) = problems(make_config(targets={"discount": 1.5}))
    assert problem == "targets.discount is 1.5; it must be above 0 and at most 1"
    (problem,) = problems(
        make_config(selfplay={"temperatures": [1.0, -0.5], "temperature_steps": [5]})
    )
    assert problem == "selfplay.temperatures is [1.0, -0.5]; it must be at least 0"
    (problem,) = problems(make_config(search={"kind": "gumbell"}))
    assert problem == "search.kind is 'gumbell'; it must be puct or gumbel; did you mean gumbel?"


@given(st.floats(-2, 3), st.floats(-1, 1), st.floats(1, 2), st.booleans(), st.booleans())
def test_range(number: float, low: float, high: float, low_open: bool, high_open: bool) -> None:
    inside = (
        low <= number <= high
        and not (low_open and number == low)
        and not (high_open and number == high)
    )
    assert Range(low, high, low_open, high_open).holds(number) == inside


Change = dict[str, dict[str, Any]]


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"learner": {"consistency_loss_weight": 2.0}}, ["is 2", "network.projection_size is 0"]),
        (
            {"network": {"transition": "codes"}, "selfplay": {"reuse_subtree": True}},
            ["transition is 'codes'", "selfplay.reuse_subtree is true", "transition=latent"],
        ),
        ({"search": {"value_min": 1.0}}, ["search.value_min is 1", "search.value_max, 1"]),
        ({"selfplay": {"temperatures": []}}, ["selfplay.temperatures is empty"]),
        (
            {"selfplay": {"temperatures": [1.0, 0.5]}},
            ["selfplay.temperature_steps has 0 entries for 2", "must have 1"],
        ),
        (
            {"selfplay": {"temperatures": [1.0, 0.5, 0.1], "temperature_steps": [20, 20]}},
            ["selfplay.temperature_steps is [20, 20]", "increase"],
        ),
        (
            {"selfplay": {"progressive_simulations": [2, 8], "progressive_steps": [10]}},
            ["selfplay.progressive_steps has 1 entries for 2", "as many", "stages ends"],
        ),
        (
            {"selfplay": {"progressive_steps": [10]}},
            ["selfplay.progressive_steps has 1 entries for 0"],
        ),
        (
            {"selfplay": {"progressive_simulations": [2, 8], "progressive_steps": [10, 10]}},
            ["selfplay.progressive_steps is [10, 10]", "increase"],
        ),
        (
            {"selfplay": {"progressive_simulations": [8, 2], "progressive_steps": [10, 20]}},
            ["selfplay.progressive_simulations is [8, 2]", "increase"],
        ),
        (
            {"selfplay": {"progressive_simulations": [8, 32], "progressive_steps": [10, 20]}},
            ["selfplay.progressive_simulations is [8, 32]", "below search.num_simulations, 32"],
        ),
        (
            {
                "selfplay": {
                    "progressive_simulations": [17],
                    "progressive_steps": [10],
                    "num_simulations": 16,
                }
            },
            ["selfplay.progressive_simulations is [17]", "below selfplay.num_simulations, 16"],
        ),
        ({"selfplay": {"progressive_simulations": [2, 31], "progressive_steps": [1, 2]}}, []),
        (
            {"gatekeeping": {"interval": 100, "games": 7}},
            ["gatekeeping.games is 7", "even", "use 8"],
        ),
        ({"gatekeeping": {"games": 7}}, []),
        ({"gatekeeping": {"games": 1}}, ["gatekeeping.games is 1", "at least 2"]),
        (
            {"gatekeeping": {"interval": 100}, "replay": {"max_behaviour_age": 500}},
            ["replay.max_behaviour_age is 500", "gatekeeping.interval is 100", "null"],
        ),
        ({"gatekeeping": {"interval": 100, "threshold": 0.5}}, []),
        (
            {"selfplay": {"opening_fraction": 0.7, "fork_fraction": 0.4}},
            [
                "selfplay.opening_fraction is 0.7",
                "selfplay.fork_fraction 0.4",
                "sum must be at most 1",
            ],
        ),
        (
            {"selfplay": {"full_search_fraction": 0.25}},
            [
                "full_search_fraction is 0.25",
                "fast_simulations is null",
                "search.num_simulations, 32",
            ],
        ),
        (
            {"selfplay": {"full_search_fraction": 0.25, "fast_simulations": 32}},
            ["selfplay.fast_simulations is 32", "below search.num_simulations, 32"],
        ),
        (
            {
                "selfplay": {
                    "full_search_fraction": 0.25,
                    "fast_simulations": 16,
                    "num_simulations": 16,
                }
            },
            ["selfplay.fast_simulations is 16", "below selfplay.num_simulations, 16"],
        ),
        ({"selfplay": {"full_search_fraction": 0.25, "fast_simulations": 31}}, []),
        ({"selfplay": {"full_search_fraction": 1.0, "fast_simulations": 64}}, []),
        ({"selfplay": {"full_search_fraction": 0.0}}, ["full_search_fraction is 0.0", "above 0"]),
        (
            {"search": {"forced_playouts": 2.0}},
            ["search.forced_playouts is 2", "search.kind is 'gumbel'", "search=puct"],
        ),
        ({"search": {"forced_playouts": 2.0, "kind": "puct"}}, []),
        ({"replay": {"min_size": 11, "capacity": 10_000_000}, "learner": {}}, []),
        (
            {"replay": {"min_size": 5_000, "capacity": 4_000}},
            ["replay.min_size is 5000", "replay.capacity, 4000"],
        ),
        (
            {"replay": {"min_size": 10, "capacity": 200}},
            ["replay.capacity is 200", "take 216 positions", "enlarge"],
        ),
        (
            {"replay": {"error_buffer": 200.0}, "selfplay": {"num_games": 64}},
            ["replay.error_buffer is 200", "batch_size 256", "num_games 64", "at least 256"],
        ),
        (
            {"targets": {"bootstrap": "target_network", "td_lambda": 0.9}},
            ["targets.td_lambda is 0.9", "target_network"],
        ),
        ({"runtime": {"device": "gpu"}}, ["runtime.device is 'gpu'", "cuda"]),
        ({"runtime": {"device": "cuda:1"}}, []),
        (
            {"learner": {"warmup_steps": 20_000}},
            ["learner.warmup_steps is 20000", "num_steps, 10000"],
        ),
        (
            {"replay": {"max_times_sampled": 3, "samples_per_insert": 4.0}},
            ["replay.max_times_sampled is 3", "replay.samples_per_insert, 4"],
        ),
        ({"replay": {"max_times_sampled": 4, "samples_per_insert": 4.0}}, []),
        (
            {"replay": {"max_behaviour_age": 9}, "selfplay": {"weights_interval": 10}},
            ["replay.max_behaviour_age is 9", "selfplay.weights_interval, 10"],
        ),
        ({"replay": {"max_behaviour_age": 10}, "selfplay": {"weights_interval": 10}}, []),
        (
            {"evaluation": {"min_distinct_games": 50, "games": 20}},
            ["evaluation.min_distinct_games is 50", "evaluation.games, 20"],
        ),
        ({"evaluation": {"min_distinct_games": 20, "games": 20}}, []),
        ({"evaluation": {"min_distinct_games": 0}}, ["min_distinct_games is 0", "at least 1"]),
        ({"evaluation": {"opponents": ["perfct"]}}, ["'perfct'", "did you mean perfect?"]),
        ({"evaluation": {"opponents": ["rollout:0"]}}, ["'rollout:0'", "at least 1"]),
        ({"evaluation": {"opponents": ["rollout:x"]}}, ["'rollout:x'"]),
        ({"evaluation": {"opponents": ["alphabeta:0"]}}, ["'alphabeta:0'", "number of moves"]),
        ({"evaluation": {"opponents": ["alphabet:4"]}}, ["did you mean alphabeta:4?"]),
        ({"evaluation": {"opponents": ["alphabeta:3"]}}, []),
        ({"evaluation": {"opponents": ["rollout"]}}, ["'rollout'", "did you mean rollout:100?"]),
        ({"evaluation": {"opponents": ["random", "perfect", "rollout:50"]}}, []),
    ],
)
def test_cross_checks(change: Change, words: list[str]) -> None:
    found = problems(make_config(**change))
    assert len(found) == bool(words), found
    assert all(word in found[0] for word in words), found


def test_an_opponent_may_be_a_run(tmp_path: Any) -> None:
    (tmp_path / "config.yaml").touch()
    assert problems(make_config(evaluation={"opponents": [str(tmp_path)]})) == []


@pytest.mark.parametrize("settings", [{"max_shift": 4}, {"intensity_noise": 0.05}])
def test_boards_are_not_shifted(settings: dict[str, float]) -> None:
    (problem,) = problems(make_config(learner=settings))
    (name, value), *_ = settings.items()
    assert f"learner.{name} is {value}" in problem and "set both to 0" in problem


def test_kind_must_match_the_section_class() -> None:
    config = make_config(env={"kind": "gym"}, network={"kind": "resnet"})
    assert problems(config) == [
        "env.kind is 'gym', but the section is a OpenSpielConfig; choose env=...",
        "network.kind is 'resnet', but the section is a MLPConfig; choose network=...",
    ]


@pytest.mark.parametrize(
    ("bounds", "top", "with_transform", "needed"),
    [
        ((-1.0, 1.0), 1.0, False, None),
        ((-2.0, 1.0), 1.0, False, "at least 2"),
        ((0.0, 500.0), 22.0, True, None),
        ((0.0, 500.0), 21.8, True, "at least 21.9, in transformed units"),
        ((0.0, 500.0), 22.0, False, "at least 500"),
        ((-math.inf, math.inf), 1.0, False, None),
    ],
)
def test_support_has_to_reach_the_returns(
    bounds: tuple[float, float], top: float, with_transform: bool, needed: str | None
) -> None:
    config = make_config(network={"value_support_max": top, "support_transform": with_transform})
    found = problems(config, Facts(return_bounds=bounds))
    if needed is None:
        assert found == []
    else:
        (problem,) = found
        assert f"network.value_support_max is {top:g}" in problem
        assert f"between {bounds[0]:g} and {bounds[1]:g}" in problem
        assert needed in problem


def test_search_bounds_have_to_hold_the_returns() -> None:
    config = make_config(search={"normalization": "bounds", "value_max": 0.5})
    (problem,) = problems(config, Facts(return_bounds=(-1.0, 1.0)))
    assert "search.value_max 0.5" in problem
    assert "between -1 and 1" in problem


def test_rules_support_neither_atari_nor_reanalyze() -> None:
    rules = {"dynamics": "rules"}
    assert problems(make_config(search=rules)) == []
    config = make_config(search=rules, reanalyze={"fresh_fraction": 0.5})
    (problem,) = problems(config)
    assert problem.startswith("reanalyze.fresh_fraction is 0.5 with search.dynamics='rules'")
    assert "set fresh_fraction to 0, or dynamics to learned" in problem
    config = make_config(search=rules)
    config.env = GymConfig(id="CartPole-v1", name="c")
    assert problems(config) == []
    config.env = AtariConfig(game="pong", name="pong")
    (problem,) = problems(config)
    assert "search.dynamics is 'rules', but env.kind is 'atari'" in problem
    assert problem.endswith("set search.dynamics to learned")


def test_capacity_check_uses_the_episode_length() -> None:
    config = make_config(replay={"min_size": 10, "capacity": 20}, targets={"td_steps": 1_000})
    assert problems(config, Facts(max_episode_steps=9)) == []
    assert len(problems(config)) == 1


def test_all_problems_are_reported_together() -> None:
    config = make_config(
        learner={"batch_size": 0}, search={"kind": "x"}, replay={"min_size": 9, "capacity": 8}
    )
    with pytest.raises(ValueError) as caught:
        check(config, max_episode_steps=5)
    lines = str(caught.value).splitlines()
    assert lines[0] == "3 settings cannot work:"
    assert [line.split()[1] for line in lines[1:]] == [
        "search.kind",
        "learner.batch_size",
        "replay.min_size",
    ]


def test_a_single_problem_is_a_single_sentence() -> None:
    with pytest.raises(ValueError, match=r"^learner\.batch_size is 0; it must be at least 1$"):
        check(make_config(learner={"batch_size": 0}))


@pytest.mark.parametrize("make_env", [GymConfig, AtariConfig])
def test_other_environments_pass(make_env: Callable[..., Any]) -> None:
    config = make_config()
    config.env = make_env(name="x")
    assert problems(config) == []


@pytest.mark.parametrize(
    ("change", "named"),
    [
        ({"num_workers": "0"}, "runtime.num_workers is '0'"),
        ({"num_workers": "many"}, "must be auto, or a number"),
        ({"address": "nowhere"}, "runtime.address is 'nowhere'"),
        ({"deadline_seconds": 1.0}, "runtime.deadline_seconds is 1"),
        ({"watchdog_seconds": 1.0}, "set it to at least 2"),
        ({"max_workers": 8}, "runtime.address is null"),
        ({"max_workers": 8, "address": "auto", "num_workers": "4"}, "runtime.num_workers is 4"),
    ],
)
def test_invalid_ray_settings_are_rejected(change: dict[str, Any], named: str) -> None:
    config = make_config()
    config.runtime = RayRuntimeConfig(**change)
    (problem,) = problems(config)
    assert named in problem


@pytest.mark.parametrize(
    ("section", "change", "named"),
    [
        ("search", {"dynamics": "rules"}, "search.dynamics is rules"),
        ("search", {"pipelined": True}, "search.pipelined is True"),
        ("selfplay", {"reuse_subtree": True}, "selfplay.reuse_subtree is True"),
        ("network", {"transition": "codes"}, "network.transition is 'codes'"),
        ("selfplay", {"num_games": 1}, "selfplay.num_games is 1"),
    ],
)
def test_central_inference_rejects_unsupported_features(
    section: str, change: dict[str, Any], named: str
) -> None:
    config = make_config(**{section: change})
    assert problems(config) == []
    config.runtime = RayRuntimeConfig(inference="central")
    (problem,) = problems(config)
    assert problem.startswith(named) and "runtime.inference" in problem


def test_gatekeeping_needs_a_match_in_either_runtime() -> None:
    config = make_config(gatekeeping={"interval": 100})
    assert problems(config, Facts(num_players=2)) == []
    (problem,) = problems(config, Facts(num_players=1))
    assert "gatekeeping.interval is 100" in problem and "one player" in problem
    for inference in ("local", "central"):
        config.runtime = RayRuntimeConfig(inference=inference)
        assert problems(config, Facts(num_players=2)) == []
        (problem,) = problems(config, Facts(num_players=1))
        assert "one player" in problem
    config = make_config(gatekeeping={"interval": 100})
    config.env = GymConfig(id="my_games:Duel-v0", name="x")
    assert problems(config, Facts(num_players=2)) == []
    (problem,) = problems(config, Facts(num_players=2, has_action_rows=True))
    assert "the actions are vectors" in problem and "set the interval to 0" in problem
    config.gatekeeping.interval = 0
    assert problems(config) == []


@pytest.mark.parametrize(
    ("change", "fix"),
    [
        ({"search": {"pipelined": True}}, "set pipelined to false"),
        ({"selfplay": {"reuse_subtree": True}}, "set reuse_subtree to false"),
        ({"network": {"transition": "codes"}}, "set network.transition=latent"),
    ],
)
def test_sampled_actions_reject_unsupported_features(change: dict[str, Any], fix: str) -> None:
    config = make_config(**change)
    assert problems(config) == []
    (problem,) = problems(config, Facts(has_action_rows=True))
    assert "continuous or multi-discrete" in problem and problem.endswith(fix)
    config.search.num_sampled_actions = 20
    (problem,) = problems(config)
    assert problem.endswith(f"{fix}, or num_sampled_actions to null")


def test_continuous_actions_reject_openings_and_central_inference() -> None:
    config = make_config(selfplay={"opening_fraction": 0.5, "max_opening_moves": 3})
    config.runtime = RayRuntimeConfig(inference="central")
    assert problems(config) == []
    opening, central = problems(config, Facts(has_action_rows=True))
    assert opening.endswith("set both to 0") and central.endswith("set it to local")


def test_a_problem_names_its_settings_and_its_fix() -> None:
    config = make_config(replay={"min_size": 9_000, "capacity": 8_000})
    (problem,) = validate.problems(config)
    assert problem.setting == "replay.min_size"
    for name, solves, fails in (("min_size", 8_000, 8_001), ("capacity", 9_000, 8_999)):
        assert problem.allows_default(f"replay.{name}", solves)
        assert not problem.allows_default(f"replay.{name}", fails)
    assert problem.fix == "it must be at most replay.capacity, 8000"


def test_root_noise_is_rejected_for_imagined_reanalyze() -> None:
    def about_noise(positions):
        reanalyze = {"fresh_fraction": 0.5, "root_noise": True, "positions": positions}
        found = problems(make_config(reanalyze=reanalyze))
        return [each for each in found if each.startswith("reanalyze.root_noise")]

    assert about_noise("sampled") == []
    (problem,) = about_noise("imagined")
    assert "set it to false" in problem
