"""Every option of every group and every experiment composes, converts and passes the checks."""

import dataclasses
import typing
from pathlib import Path

import hydra
import pytest

from muzero.config.checks.effect import warnings
from muzero.config.checks.single import settings
from muzero.config.compose import _compose_choices, compose
from muzero.config.limits import range_of
from muzero.config.schema import Config
from muzero.config.store import config_dir, config_groups
from muzero.config.suggest import setting_names
from muzero.config.validate import check
from muzero.envs.registry import make_spec
from tests.recipes import RECIPES

GROUPS = config_groups()
MANDATORY = {
    "open_spiel": "env.game=hex",
    "gym": "env.id=Acrobot-v1",
    "atari": "env.game=pong",
    "envpool": "env.id=Acrobot-v1",
}
FROZEN = Path(__file__).with_name("options.txt")


def choose(group: str, option: str) -> list[str]:
    needed = [MANDATORY[option]] if group == "env" and option in MANDATORY else []
    if (group, option) == ("network", "custom"):
        needed = ["network.target=my_nets:Net"]
    return [f"{group}={option}", *needed]


PRESETS = ("experiment", "debug", "data_efficient", "algorithm", "paper")
PARTS = {group: options for group, options in GROUPS.items() if group not in PRESETS}


@pytest.mark.parametrize("preset", GROUPS["data_efficient"])
@pytest.mark.parametrize("env", MANDATORY)
def test_data_efficient_presets_compose_with_every_adapter(preset: str, env: str) -> None:
    config = compose([*choose("env", env), f"data_efficient={preset}"])
    assert config.reanalyze.searches_samples == (preset != "off")


@pytest.mark.parametrize("algorithm", GROUPS["algorithm"])
@pytest.mark.parametrize("env", MANDATORY)
def test_algorithms_compose_with_every_adapter(algorithm: str, env: str) -> None:
    config = compose([*choose("env", env), f"algorithm={algorithm}"])
    assert config.network.has_action_values == (algorithm == "action_values")


@pytest.mark.parametrize("number", range(max(map(len, PARTS.values()))))
def test_every_option_composes(number: int) -> None:
    """Covers each option at least once, combining groups because composition is slow."""
    chosen = {group: options[number % len(options)] for group, options in PARTS.items()}
    has_chance = chosen["env"] in ("2048", "backgammon") or "mlp_frames" in chosen["network"]
    if has_chance and chosen["search"] == "sampled":
        chosen["search"] = "gumbel"  # chance codes do not support sampled actions
    if chosen["reanalyze"] == "sampled":
        chosen["runtime"] = "local"  # a fleet builds batches in a process without a network
    if chosen["network"] in ("grid", "table", "sprites"):  # for one player, in this process
        chosen |= {"env": "gym", "league": "off", "search": "gumbel"}
    config = compose([part for group, option in chosen.items() for part in choose(group, option)])
    assert isinstance(config, Config)
    kind = chosen["network"].partition("_")[0].replace("counts", "mlp")
    assert config.network.kind == (
        kind if kind in ("mlp", "table", "sprites", "custom") else "resnet"
    )
    is_sampled = chosen["search"] == "sampled"
    assert config.search.kind == ("gumbel" if is_sampled else chosen["search"])
    assert (config.search.num_sampled_actions is not None) == is_sampled
    assert all(value != "???" for _, value, _ in settings(config))


@pytest.mark.medium
@pytest.mark.parametrize("experiment", GROUPS["experiment"])
def test_recipe_composes_with_another_network_and_search(experiment: str) -> None:
    own = compose([f"experiment={experiment}"])
    network = "resnet" if own.network.kind == "mlp" else "mlp"
    other = compose([f"experiment={experiment}", f"network={network}", "search=puct"])
    assert (other.network.kind, other.search.kind) == (network, "puct")


@pytest.mark.parametrize("experiment", ["tictactoe", "pong"])
def test_recipe_composes_with_the_smoke_profile(experiment: str) -> None:
    config = compose([f"experiment={experiment}", "debug=smoke"])
    assert (config.learner.num_steps, config.learner.batch_size) == (20, 16)
    assert warnings(config) == []


@pytest.mark.parametrize("experiment", RECIPES)
def test_recipes_fit_their_environment_and_have_no_unused_settings(experiment: str) -> None:
    config = compose([f"experiment={experiment}"])
    spec = make_spec(config.env)
    facts = {
        "num_players": spec.num_players,
        "return_bounds": spec.return_bounds,
        "max_episode_steps": spec.max_episode_steps,
        "turn_order": spec.turn_order,
    }
    check(config, **facts)
    assert warnings(config, **facts) == []


def test_environment_selects_options_of_other_groups() -> None:
    atari = compose(["env=atari", "env.game=pong"])
    assert (atari.network.kind, atari.network.downsample) == ("resnet", 16)
    assert (atari.targets.discount, atari.replay.prioritized) == (0.997, True)
    board = compose(["env=open_spiel", "env.game=connect_four"])
    assert (board.targets.discount, board.network.value_support_max) == (1.0, None)
    assert board.evaluation.opponents == ["random"]
    gym = compose(["env=gym", "env.id=Acrobot-v1"])
    assert (gym.network.kind, gym.env.reward_scale) == ("mlp", None)
    assert gym.evaluation.opponents == []


def test_experiment_wins_over_environment_and_command_line_over_both() -> None:
    assert compose(["targets.td_steps=4", "experiment=tictactoe"]).targets.td_steps == 4
    assert compose(["targets=outcome", "env=atari", "env.game=pong"]).targets.discount == 1.0
    config = compose(["experiment=tictactoe", "env=connect_four"])
    assert (config.env.name, config.search.num_simulations) == ("connect_four", 16)


def test_free_form_settings_need_no_plus() -> None:
    config = compose(["env=open_spiel", "env.game=hex", "env.parameters.board_size=5"])
    assert config.env.parameters == {"board_size": 5}
    config = compose(["env=gym", "env.id=CartPole-v1", "env.kwargs.sutton_barto_reward=true"])
    assert config.env.kwargs == {"sutton_barto_reward": True}


def _zeros() -> dict[str, int | float | bool]:
    """Returns 0, 0.0 or False for every setting that accepts it with the default config."""
    zeros: dict[str, int | float | bool] = {}
    settings = {
        f"{section.name}.{field.name}": (typing.get_type_hints(section.type)[field.name], field)
        for section in dataclasses.fields(Config)
        if dataclasses.is_dataclass(section.type)
        for field in dataclasses.fields(section.type)
    }
    for name, (hint, field) in settings.items():
        kinds = {hint, *typing.get_args(hint)}
        if bool in kinds:
            zeros[name] = False
        elif (
            list not in map(typing.get_origin, kinds)
            and kinds & {int, float}
            and (limits := range_of(field)) is not None
            and limits.holds(0)
        ):
            zeros[name] = 0
    # 0 conflicts with other settings here: the value range, or the consistency weight.
    for name in ("search.value_min", "search.value_max"):
        zeros.pop(name)
    return zeros


def test_zero_and_false_are_honoured_for_every_setting() -> None:
    zeros = _zeros()
    assert len(zeros) > 30
    config = compose([f"{name}={str(value).lower()}" for name, value in zeros.items()])
    values = {name: value for name, value, _ in settings(config, with_state=True)}
    assert {name: values[name] for name in zeros} == zeros


@pytest.mark.parametrize(
    ("setting", "advice"),
    [("learner.num_steps=1,2", "use key="), ("learner.num_steps=range(1,3)", "--multirun")],
)
def test_sweep_is_rejected_with_advice(setting: str, advice: str) -> None:
    with pytest.raises(ValueError, match=advice):
        compose([setting])


def test_composed_configs_share_no_state() -> None:
    first = compose(["experiment=hex", "env.parameters.board_size=4", "learner.num_steps=700"])
    first.env.parameters["board_size"] = 3  # must not affect the cache
    again = compose(["experiment=hex"])
    assert again.env.parameters != first.env.parameters
    assert again == compose(["experiment=hex"])
    assert again.learner.num_steps != 700


def test_null_unsets_an_optional_setting() -> None:
    assert compose(["experiment=cartpole", "env.return_bounds=null"]).env.return_bounds is None


def test_names_of_options_and_settings_are_frozen() -> None:
    """Users' scripts depend on these names, so a change must go into the changelog."""
    options = [f"{group}={option}" for group, names in GROUPS.items() for option in names]
    names = sorted(set(setting_names(Config)) - set(GROUPS))
    assert [*options, *names] == FROZEN.read_text(encoding="utf-8").split()


def test_custom_config_directory_extends_the_builtin_one(tmp_path: Path) -> None:
    from hydra import compose as hydra_compose
    from hydra import initialize_config_dir

    experiment = tmp_path / "experiment" / "mine.yaml"
    experiment.parent.mkdir()
    experiment.write_text(
        "# @package _global_\ndefaults:\n  - tictactoe\nlearner:\n  num_steps: 7\n"
    )
    with initialize_config_dir(config_dir()):
        composed = hydra_compose(
            "config", overrides=[f"hydra.searchpath=[file://{tmp_path}]", "experiment=mine"]
        )
    assert (composed.learner.num_steps, composed.search.num_simulations) == (7, 16)


def test_yaml_files_quote_ambiguous_scalars() -> None:
    """`on`, `off`, `yes` and `no` are booleans to YAML, `010` is 8."""
    for path in Path(config_dir()).rglob("*.yaml"):
        for line in path.read_text(encoding="utf-8").splitlines():
            value = line.partition(": ")[2].split("#")[0].strip()
            assert value not in {"on", "off", "yes", "no", "On", "Off"}, f"{path.name}: {line}"


def test_composing_leaves_a_running_hydra_initialized() -> None:
    _compose_choices.cache_clear()
    with hydra.initialize_config_dir(config_dir=config_dir()):
        compose(["experiment=cartpole"])
        assert hydra.compose("config", ["seed=7"]).seed == 7
