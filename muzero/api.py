"""What `import muzero` offers beside `load_agent`. Torch and the environments are loaded on first use."""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

# Once, before `muzero.train` becomes the function below: a module is made an attribute of its package when it is first imported.
import muzero.train as _command
from muzero.runs import Run
from muzero.runtime.callbacks import Callback

if TYPE_CHECKING:
    import gymnasium

    from muzero.network import MuZeroNetwork


def make_env(env: "str | gymnasium.Env[Any, Any]", *settings: str) -> "gymnasium.Env[Any, Any]":
    """An environment to play in, with Gymnasium's interface: `reset`, `step`, `render`, `close`.

    In games of two one loop makes the moves of both players; `info["to_play"]` says whose it is, and a reward is the mover's own.

    For the environment of a trained agent, with the settings of its run, use `agent.make_env()`.

    Example:
        >>> env = muzero.make_env("connect_four")
        >>> env = muzero.make_env("hex", "env.parameters.board_size=5")
        >>> env = muzero.make_env("open_spiel", "env.game=breakthrough")
        >>> env = muzero.make_env("my_games:Key-v0")

    Args:
        env: One of `muzero-train`'s (`env=...`), an id of Gymnasium's, or an environment, to which this adds what `agent.choose` needs.
        settings: Of the environment, as on the command line.

    Raises:
        ValueError: There is no such environment, or a setting is wrong.
    """
    from muzero.config.compose import compose
    from muzero.config.store import config_groups
    from muzero.envs.pettingzoo import adapted
    from muzero.envs.single import make_single
    from muzero.envs.wrappers import with_masks

    if not isinstance(env, str):
        if settings or not hasattr(env, "observation_space"):
            raise ValueError(
                f"{env!r}: give the name of an environment, with settings if need be, or an environment of Gymnasium's alone"
            )
        return with_masks(adapted(env))
    is_ours = env in config_groups()["env"]
    chosen = [f"env={env}"] if is_ours else ["env=gym", f"env.id={env}"]
    return make_single(compose([*chosen, *settings]).env)


def train(
    *settings: str,
    env: Callable[..., Any] | None = None,
    network: "type[MuZeroNetwork] | None" = None,
    callbacks: Sequence[Callback] = (),
) -> Run:
    """Train an agent, or go on with a run, and return the run when it has come to its end.

    Ctrl-C (in a notebook: interrupt) finishes the step and saves; the run is returned then, too.

    Example:
        >>> run = muzero.train("experiment=tictactoe", "learner.num_steps=2000")
        >>> run.plot()
        >>> muzero.train(f"resume={run.folder}", "learner.num_steps=4000")

    Args:
        settings: As `muzero-train` takes them, each a text.
        env: A function or class that returns a new Gymnasium or PettingZoo environment at each call;
            `env.kwargs.name=value` settings are its arguments.
        network: A custom network class; `network.kwargs.name=value` settings are its arguments.
        callbacks: Are called with the run's metrics, evaluations and checkpoints, and can stop it.

    Raises:
        ValueError: A setting is wrong, or the run cannot begin.
    """
    from muzero.train.from_python import train

    return train(settings, env=env, network=network, callbacks=callbacks)


# `import muzero.train` gives the function as well: what the command's module offers can be had from it.
vars(train).update(main=_command.main, train=_command.train)
