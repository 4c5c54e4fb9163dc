"""The saved description of a network's inputs and outputs, `env.interface`.

A new run records it in its config, so it reaches every process, checkpoint and exported agent.
It is one JSON object with all that lies between the environment and the network. The entries `spec`
and `settings` are the same for all adapters; the Gymnasium adapter adds its spaces (`gym_spaces`),
the channel layout and the normalization statistics.
"""

import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import lru_cache
from typing import Any

from muzero.config.environments import EnvConfig, GymConfig
from muzero.config.schema import Config
from muzero.config.supports import fit_supports
from muzero.envs.base import EnvSpec
from muzero.envs.symmetry import Symmetries
from muzero.layouts.base import BaseLayout
from muzero.layouts.plain import from_plain
from muzero.layouts.registry import from_entry

ENV_SETTINGS = (
    *("num_stacked_frames", "encoding", "frame_shape", "screen_size", "grayscale", "channels"),
    *("compatibility", "structured_observations", "previous_action", "normalize_observations"),
    *("action_bins", "action_repeat", "frame_skip", "full_action_space", "mask_layout"),
    *("reward_scale", "clip_reward", "sprites", "observation_scale"),
)
"""The settings of `env` that change what the network's inputs and outputs mean."""
SUPPORT_SETTINGS = (
    *("network.value_support_max", "network.value_support_size"),
    *("network.reward_support_max", "network.reward_support_size", "network.support_transform"),
)
DERIVED = "layout"
"""How the network reads observations and actions: the layout's fields under its name, such as
`grid`, and any `symmetries`. See `muzero.envs.task`."""
TASK = "task"
"""The `Properties` of the task, from which a new run chose its settings."""
RANDOM_SCORE = "random_score"
"""The mean score of random play and its standard error, for the run's verdict."""
FOUND_HISTORY = "found_history"
"""Present if the run, and not its command, decided that the agent sees its history."""
PROBE_STEPS = "probe_steps"
"""The steps of random play that count against `replay.max_env_steps`."""
FALLBACKS = "fallbacks"
"""What the run does without, each with its cause and its remedy, for the summary."""
RACE = "race"
"""The result of a race between two layouts: its `summary`, its figures, and any `minutes` of it."""
NO_CHANCE = "assumes_no_chance"
"""Present while a run relies on that guess: the roles whose graph search it chose because of it."""
MAY_SEE_SECRETS = "may_see_secrets"
"""Lets a saved run search with the rules despite hidden information. No new run sets it."""
INHERITED = "inherited"
"""Until a new run's config is complete: the entries that it takes from `init_from`."""


def saved_interface(config: EnvConfig) -> dict[str, Any]:
    """Returns the description, which must not be modified. Empty if the config has none."""
    with reading_interface():
        return {} if config.interface is None else _parse(config.interface)


def takes_single_frames(config: EnvConfig) -> bool:
    """Returns whether frames are stacked to show passes, so that one frame is a whole position."""
    saved = saved_interface(config)
    has_passes = saved.get(TASK, {}).get("num_frames", 1) > 1 and saved["spec"]["num_players"] == 2
    return has_passes and config.num_stacked_frames > 1


def selfplay_budget(config: Config) -> int | None:
    """Returns the part of `replay.max_env_steps` that the probe has left for self-play."""
    budget = config.replay.max_env_steps
    return budget and budget - int(saved_interface(config.env).get(PROBE_STEPS, 0))


def training_minutes(config: Config) -> float | None:
    """Returns the part of `runtime.minutes` that a race has left for training."""
    minutes = config.runtime.minutes
    return minutes and minutes - float(saved_interface(config.env).get(RACE, {}).get("minutes", 0))


def race_summary(config: EnvConfig) -> str | None:
    """Returns the result of the race that chose the run's layout, if it had one."""
    summary: str | None = saved_interface(config).get(RACE, {}).get("summary")
    return summary


def with_interface[AnyConfig: EnvConfig](config: AnyConfig, **entries: Any) -> AnyConfig:
    """Returns `config` with `entries` added to its description."""
    return _with_entries(config, saved_interface(config) | entries)


def interface_settings(config: Config, return_bounds: tuple[float, float] | None) -> dict[str, Any]:
    """Returns the settings that belong to the interface by name, with the supports resolved."""
    env, (value, reward) = config.env, fit_supports(config.network, return_bounds)
    supports = value.max, value.size, reward.max, reward.size, value.transform
    settings = {f"env.{name}": getattr(env, name) for name in ENV_SETTINGS if hasattr(env, name)}
    return settings | dict(zip(SUPPORT_SETTINGS, supports, strict=True))


def with_settings(config: Config, spec: EnvSpec) -> Config:
    """Finishes a new run's description by recording its `interface_settings`."""
    entries = {key: each for key, each in saved_interface(config.env).items() if key != INHERITED}
    entries["settings"] = interface_settings(config, spec.return_bounds)
    return replace(config, env=_with_entries(config.env, entries))


def check_settings(config: Config, spec: EnvSpec) -> None:
    """Raises ValueError if a saved run's settings are not those that it was trained with."""
    now, saved = interface_settings(config, spec.return_bounds), saved_interface(config.env)
    with reading_interface():
        changes = [
            f"{key} was {value} and is now {now[key]}"
            for key, value in saved.get("settings", {}).items()
            if now[key] != value
        ]
    if changes:
        raise ValueError(
            f"the run's config.yaml has changed since the agent was trained: {'; '.join(changes)}. "
            "Restore it; to train with other values, start a new run with init_from="
        )


def _with_entries[AnyConfig: EnvConfig](config: AnyConfig, entries: dict[str, Any]) -> AnyConfig:
    text = json.dumps(entries)
    # Key names are user text, and OmegaConf would resolve `${...}` in them.
    return replace(config, interface=text.replace("$", "\\u0024"))


@contextmanager
def reading_interface() -> Iterator[None]:
    """Turns the errors that a damaged description causes into a ValueError that names it."""
    try:
        yield
    except (LookupError, TypeError, AttributeError, ValueError) as error:
        raise ValueError(
            f"env.interface in the run's config.yaml is damaged ({type(error).__name__}: {error}). "
            "Restore the file, or delete that entry to derive everything from the environment again"
        ) from error


def describe_spec(config: EnvConfig, spec: EnvSpec) -> dict[str, Any]:
    """Returns the parts of `spec` that a network is built from, as plain data."""
    described = {
        "observation_shape": list(spec.observation_shape),
        "observation_dtype": spec.frame_dtype.name,
        "observation_scale": spec.observation_scale,
        "num_actions": spec.num_actions,
        "action_choices": list(spec.actions.choices),
        "action_coordinates": spec.actions.num_coordinates,
        "action_factors": list(spec.action_factors),
        "chance_channels": list(spec.chance_channels),
        "num_players": spec.num_players,
        "turn_order": spec.turn_order,
    }
    if spec.layout is not None:
        described["observation_parts"] = [
            [part.name, list(part.shape), part.dtype, part.scale] for part in spec.layout.parts
        ]
    if not isinstance(config, GymConfig):  # for Gymnasium the bounds are a setting
        described["return_bounds"] = spec.return_bounds and list(spec.return_bounds)
    return described


def as_trained(config: EnvConfig, spec: EnvSpec) -> EnvSpec:
    """Returns the spec that the run's network was built for, given the environment's current one.

    Raises:
        ValueError: The network does not fit the environment any more.
    """
    saved = saved_interface(config).get("spec")
    if saved is None:
        return spec
    with reading_interface():
        if saved["turn_order"] == "repeated" and spec.turn_order == "alternating":
            spec = replace(spec, turn_order="repeated")  # a special case of it
        before, now = saved.get("return_bounds"), describe_spec(config, spec).get("return_bounds")
        if before and before != now:  # the supports are derived from them
            change = f"the return bounds were {before} and are now {now}; the saved ones are used"
            warnings = (*spec.warnings, changed_warning(change))
            spec = replace(spec, return_bounds=(before[0], before[1]), warnings=warnings)
        changes = [
            f"{name} was {saved[name]} and is now {value}"
            for name, value in describe_spec(config, spec).items()
            if saved[name] != value
        ]
    if changes:
        raise changed_error(config, changes, spec.observation_shape, spec.num_actions)
    return with_derived(spec, saved_interface(config).get(DERIVED, {}))


def with_derived(spec: EnvSpec, derived: dict[str, Any]) -> EnvSpec:
    """Returns `spec` with the descriptions that the entry `DERIVED` has."""
    with reading_interface():
        spec = replace(spec, state_layout=from_entry(derived) or spec.state_layout)
        if "symmetries" in derived:
            spec = replace(spec, symmetries=Symmetries(**from_plain(derived["symmetries"])))
    return spec


def saved_layout(config: EnvConfig) -> BaseLayout | None:
    """Returns the layout in the description, if it has one."""
    with reading_interface():
        return from_entry(saved_interface(config).get(DERIVED, {}))


def changed_warning(change: str) -> str:
    """Returns the message for a change that the agent can still be used with."""
    return f"the environment has changed since the agent was trained: {change}"


def changed_error(
    config: EnvConfig, changes: Sequence[str], observation_shape: Sequence[int], num_actions: int
) -> ValueError:
    """Returns the error for an environment that no longer fits, given its current sizes."""
    saved = saved_interface(config).get("spec", {})
    before = saved.get("observation_shape"), saved.get("num_actions")
    lines = [f"{config.name}: the environment has changed since the agent was trained:"]
    lines += [f"- {change}" for change in changes]
    if before != (list(observation_shape), num_actions):
        lines.append(
            f"The network takes observations of the shape {before[0]} and {before[1]} actions; "
            f"the environment now has observations of the shape {list(observation_shape)} and "
            f"{num_actions} actions."
        )
    lines.append(
        "Restore the environment as it was, or start a new run. With init_from=<this run>, it "
        "starts from the weights that still fit, as most of a board's do at another size."
    )
    return ValueError("\n".join(lines))


@lru_cache(maxsize=8)
def _parse(text: str) -> dict[str, Any]:
    return dict(json.loads(text).items())
