"""Decides whether a two-player run may search the rules until its model is accurate.

Such a run is fitted as one with the learned model, since it trains that model all the time. Only
its last choice, `begin_with_rules`, selects the rules.
"""

from dataclasses import replace

from muzero.config.checks.dynamics import switching_obstacle
from muzero.config.dynamics import use_dynamics
from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.envs.check import copy_problem
from muzero.envs.registry import describe_env
from muzero.envs.task.description import TaskDescription
from muzero.train.resolve.command import Choice, Command

CHECK_FRACTION = 0.15
"""Learning takes most of a run's time, so this is a few percent of it."""


def fit_switching(command: Command, spec: EnvSpec, task: TaskDescription) -> Command:
    """Adds the measurement of the model, and the switching if nothing rules it out."""
    config = command.config
    if config.search.dynamics == "rules":
        return command
    if not config.data.offline:
        reason = "the run measures its model on new positions"
        command = command.choose({"selfplay.model_check_fraction": CHECK_FRACTION}, reason)
    if "search.dynamics" in command.stated or command.given.get("search.switches_dynamics"):
        return command
    if obstacle := _obstacle(command.config, spec, task):
        return command.note(f"The search uses the learned model from the start, because {obstacle}")
    return command.choose({"search.switches_dynamics": True}, "the game can be copied")


def begin_with_rules(config: Config) -> Choice:
    """Selects the rules in a run that switches, since its model has not been measured yet."""
    if not config.search.switches_dynamics:
        return Choice({}, "the run does not switch its dynamics")
    search = replace(config.search)
    use_dynamics(search, "rules")
    return Choice(
        {"search.dynamics": search.dynamics, "search.max_depth": search.max_depth},
        "the search uses the rules until the learned model is accurate",
    )


def _obstacle(config: Config, spec: EnvSpec, task: TaskDescription) -> str | None:
    """Returns a reason not to search copies of the game. The slow test comes last."""
    if obstacle := switching_obstacle(config):
        return obstacle
    if task.has_hidden_information:
        return "copies of the game would reveal hidden information"
    if spec.is_batched:
        return "a batched simulator cannot be copied"
    if config.selfplay.reuse_subtree and task.has_chance:
        return "selfplay.reuse_subtree cannot search the rules of a game with chance"
    if isinstance(config.env, GymConfig) and (problem := copy_problem(describe_env(config.env))):
        return f"the game's copies fail their check ({problem})"
    return None
