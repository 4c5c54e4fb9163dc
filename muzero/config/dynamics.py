"""The settings that change when a run switches between the rules and its learned model."""

from collections.abc import Collection

from muzero.config.checks.dynamics import switching_obstacle
from muzero.config.schema import Config, SearchConfig


def use_dynamics(search: SearchConfig, dynamics: str) -> None:
    """Selects `learned` or `rules` in place, with the depth that suits it."""
    search.dynamics = dynamics
    if search.max_learned_depth is not None:
        search.max_depth = search.max_learned_depth if dynamics == "learned" else None


def stop_copying(search: SearchConfig) -> None:
    """Selects the learned model for good, so that nothing needs copies of the game."""
    search.switches_dynamics = False
    use_dynamics(search, "learned")


def searched_note(search: SearchConfig) -> str:
    """Returns the words that follow the effort per move in the first line of a command."""
    return " with the rules" if search.dynamics == "rules" else ""


def keep_explicit(config: Config, names: Collection[str]) -> None:
    """Keeps a saved run from switching against the settings `names` of a command."""
    evaluation = config.evaluation
    sets_simulations = "evaluation.num_simulations" in names
    if sets_simulations and "evaluation.compared_simulations" not in names:
        evaluation.compared_simulations = 0
    sets_test = "evaluation.opponents" in names or "evaluation.exhaustive" in names
    if (sets_simulations or sets_test) and "evaluation.training_simulations" not in names:
        evaluation.training_simulations = None

    search = config.search
    if "search.max_depth" in names:
        search.max_learned_depth = None
    may_stop = search.switches_dynamics and "search.switches_dynamics" not in names
    if "search.dynamics" in names:
        search.switches_dynamics = False
        use_dynamics(search, search.dynamics)
    elif may_stop and switching_obstacle(config):
        stop_copying(search)
