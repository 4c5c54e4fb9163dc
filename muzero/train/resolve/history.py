"""Gives an agent its earlier observations and actions, if random play shows that it needs them."""

from dataclasses import replace

from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.config.validate import problems
from muzero.envs.interface import FOUND_HISTORY, with_interface
from muzero.envs.registry import describe_env
from muzero.envs.task.hidden_state import find_hidden_state
from muzero.train.resolve.probe import Probe

HISTORIES = (4, 8)
"""Numbers of frames. The shortest one that holds the revealing step is used."""


def leaves_history_open(config: Config) -> bool:
    """Returns whether no setting, memory or earlier run has decided what the agent sees."""
    env, network = config.env, config.network
    is_open = isinstance(env, GymConfig) and env.previous_action is None
    is_open &= env.num_stacked_frames == 1
    is_plain = network.kind == "mlp" and getattr(network, "memory", None) == "none"
    is_new = config.init_from is None and not config.data.paths
    return is_open and is_plain and is_new and network.has_action_values


def fit_history(config: Config, probe: Probe) -> tuple[Config, str | None]:
    """Returns `config` with stacked frames and actions if they reveal state, and the reason."""
    env = config.env
    assert isinstance(env, GymConfig)
    trace = probe.result(env).trace
    if trace is None or (found := find_hidden_state(trace)) is None:
        return config, None
    count = next(each for each in HISTORIES if each > found.lag)
    env = replace(env, num_stacked_frames=count, previous_action=True, interface=None)
    is_reward = found.target == trace.frames.shape[2]
    reason = (
        f"observations omit part of the state: the step {found.lag} earlier explains "
        f"{1.0 - found.after / found.before:.0%} of what the latest one does not, about "
        f"{'the reward' if is_reward else f'the change of feature {found.target}'}"
    )
    if conflicts := problems(replace(config, env=env)):
        return config, f"{reason}. The agent gets no history, since then {conflicts[0]}"
    probe.forget()
    return replace(config, env=with_interface(describe_env(env), **{FOUND_HISTORY: True})), (
        f"{reason}. The agent therefore sees its history: env.num_stacked_frames={count} "
        "env.previous_action=true (env.num_stacked_frames=1 turns that off)"
    )
