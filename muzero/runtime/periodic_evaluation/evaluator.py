"""Evaluates a run's weights in matches against opponents or in single-player episodes."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from torch import Tensor

from muzero.config.algorithms import read_reports
from muzero.config.environments import EnvConfig, OpenSpielConfig
from muzero.config.schema import Config, EvaluationConfig
from muzero.envs.interface import saved_interface
from muzero.envs.registry import make_env, make_game, why_no_matches
from muzero.envs.resizing import with_current_size
from muzero.envs.seats import STEPS_PER_ROUND
from muzero.envs.whole_batches import simulator_size, whole_batch
from muzero.envs.whole_games import whole_games
from muzero.evaluation.agent import Agent
from muzero.evaluation.arena import short_name
from muzero.evaluation.episodes import evaluate_episodes, evaluate_versus_random
from muzero.evaluation.evaluator import evaluate_opponents, make_opponent
from muzero.evaluation.patience import Patience
from muzero.evaluation.pictures import NUM_POSITIONS, PolicyPictures, can_draw
from muzero.evaluation.strip import STRIP, keep_strip
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.seeds import Role, role_number, role_seed
from muzero.runtime.periodic_evaluation.endless import EndlessGames
from muzero.runtime.players import agent_player, load_player

PICTURE = "policies/network_and_search"
"""TensorBoard tag of the policy images."""
STEP_LIMIT = 2_000
"""Moves (rounds, with seats) after which an evaluation episode without a limit is truncated."""
MAX_ROWS = 256
_PICTURE_BRANCH = 2**31 + 1  # of the evaluation seed; the ladder uses 2**31
_RATES = {
    "wins": "win_rate",
    "draws": "draw_rate",
    "losses": "loss_rate",
    "undecided": "undecided_rate",
}
_EXACT, _RETURNS = ("nash_conv", "exploitability"), ("mean_return", "standard_error")
SHORT_PLANS = 4_096
"""About the simulations that the tree search spends on an episode."""
_SCORES = {"mean": "score_mean", "std": "score_std", "min": "score_min", "iqm": "score_iqm"}
_OPTIONAL = ("success_rate", "constant_score", "constant_score_error")
Reports = Callable[[int, Path | None, Patience], list[dict[str, Any]]]
"""Evaluates an agent with a seed, and may write its games to a directory."""


class RunEvaluator:
    """Evaluates weights as `EvaluationConfig` specifies.

    Equal weights and seeds give equal reports.

    Example:
        >>> reports = RunEvaluator(builder).evaluate(weights, version=100)
        >>> reports[0]["opponent"], reports[0]["losses"]

    Raises:
        ValueError: An opponent is not supported for this game.
    """

    def __init__(self, builder: Builder) -> None:
        builder = for_evaluation(builder)
        config, self._builder = builder.config, builder
        rows = min(max(config.evaluation.games, 1), MAX_ROWS)
        if isinstance(config.env, OpenSpielConfig) and builder.spec.num_players == 2:
            rows = MAX_ROWS  # for exhaustive play
        self._agent = builder.agent(whole_batch(rows, simulator_size(config.env, builder.spec)))
        self._reports: Reports = builder.algorithm.make(
            "evaluator", builder, self._agent, limited_env(builder)
        )
        self._endless = EndlessGames(builder, step_limit(builder))

    def evaluate(
        self,
        weights: dict[str, Tensor],
        version: int,
        folder: Path | None = None,
        *,
        fresh_seed: int | None = None,
    ) -> list[dict[str, Any]]:
        """Returns one JSON report per opponent, or one for the episodes of a single player.

        `simulations_per_move` is the mean over all positions searched in this evaluation, excluding
        forced moves.

        Args:
            folder: Directory to write the games to, as JSON lines.
            fresh_seed: None uses the seed that all evaluations during training share. A
                non-negative number selects a branch of the run's seed that none of them uses.
        """
        self._agent.model.load(weights, version)
        before = replace(self._agent.effort)
        branch = () if fresh_seed is None else (fresh_seed,)
        seed = role_number(self._builder.config, Role.EVALUATION, *branch)
        self._agent.reseed(seed)
        config = self._builder.config
        patience = self._endless.patience(
            version, games=config.evaluation.games, simulations=evaluation_simulations(config)
        )
        reports = self._reports(seed, folder, patience)
        effort = self._agent.effort
        searches = effort.searches - before.searches
        simulations = effort.simulations - before.simulations
        mean = simulations / searches if searches > 0 else 0.0
        own_limit = step_limit(self._builder)
        fallback = {} if own_limit is None else {"step_limit": own_limit}
        return [report | fallback | {"simulations_per_move": mean} for report in reports]


def evaluation_simulations(config: Config) -> int:
    """Returns the simulations per move of an evaluation."""
    own = config.evaluation.num_simulations
    return config.search.num_simulations if own is None else own


def for_evaluation(builder: Builder) -> Builder:
    """Returns the builder whose environment has `evaluation.env_kwargs`.

    Raises:
        ValueError: The environment rejects them, or then no longer fits the network.
    """
    config = builder.config
    own = config.evaluation.env_kwargs
    if not own:
        return builder
    evaluation = replace(config.evaluation, env_kwargs={})
    try:
        env = with_current_size(config.evaluation.environment(config.env))
        changed = Builder.of(replace(config, env=env, evaluation=evaluation))
    except ValueError as error:
        raise ValueError(f"evaluation.env_kwargs={own} cannot be used: {error}") from error
    return replace(changed, device=builder.device)


def for_training(builder: Builder) -> Builder:
    """Returns the builder for the evaluations during training, which search less."""
    evaluation = builder.config.evaluation
    if evaluation.training_simulations is not None:
        evaluation = replace(evaluation, num_simulations=evaluation.training_simulations)
        builder = replace(builder, config=replace(builder.config, evaluation=evaluation))
    return with_short_plans(builder)


def with_short_plans(builder: Builder) -> Builder:
    """Limits the graph search, for evaluations in which many searches fail."""
    evaluation = builder.config.evaluation
    if evaluation.graph_simulations <= SHORT_PLANS:
        return builder
    evaluation = replace(evaluation, graph_simulations=SHORT_PLANS)
    return replace(builder, config=replace(builder.config, evaluation=evaluation))


def make_reports(builder: Builder, agent: Agent, env: EnvConfig) -> Reports:
    """Returns the evaluation of an agent that searches: matches, or else episodes of `env`."""
    config = builder.config.evaluation
    if not _plays_matches(builder):
        return partial(_episodes, builder, agent, env)
    game = make_game(env)
    player = agent_player(builder, agent)
    opponents = {
        name: make_opponent(name, game, load_player, engine_timeout=config.engine_timeout_seconds)
        for name in config.opponents
    }
    return lambda seed, folder, patience: evaluate_opponents(
        player,
        opponents,
        game,
        games=config.games,
        max_opening_moves=config.max_opening_moves,
        seed=seed,
        exhaustive=config.exhaustive,
        max_moves=config.max_episode_steps,
        folder=folder,
        patience=patience,
    )


def _plays_matches(builder: Builder) -> bool:
    """Without opponents, a Gymnasium game is played against random moves in a batch."""
    config = builder.config
    has_opponents = isinstance(config.env, OpenSpielConfig) or bool(config.evaluation.opponents)
    return has_opponents and why_no_matches(config.env, builder.spec) is None


def _episodes(
    builder: Builder,
    agent: Agent,
    config: EnvConfig,
    seed: int,
    folder: Path | None,
    patience: Patience,
) -> list[dict[str, Any]]:
    games = builder.config.evaluation.games
    first: list[int] = []
    with closing(make_env(config, agent.batch_size, pausable=True)) as env:
        if builder.spec.num_players == 2:
            report = evaluate_versus_random(env, agent, games=games, seed=seed, patience=patience)
        else:
            # All environments of a simulator are scored equally often.
            episodes = whole_batch(games, simulator_size(builder.config.env, builder.spec))
            report = evaluate_episodes(
                env, agent, episodes=episodes, seed=seed, first=first, patience=patience
            )
    if first and folder is not None:
        keep_strip(folder.parent / STRIP, config, env.spec, seed, first, agent.model.version, agent)
    return [report]


def step_limit(builder: Builder) -> int | None:
    """Returns the fallback episode limit, or None if a time limit is already configured."""
    is_limited = builder.spec.max_episode_steps or builder.config.evaluation.max_episode_steps
    steps_per_round: int = saved_interface(builder.config.env).get(STEPS_PER_ROUND, 1)
    return None if is_limited else STEP_LIMIT * steps_per_round


def limited_env(builder: Builder) -> EnvConfig:
    """Returns the evaluation environment's settings, with a limit so that episodes always end."""
    config, own_limit = evaluated_env(builder.config), step_limit(builder)
    return config if own_limit is None else replace(config, max_episode_steps=own_limit)


def unfit_settings(builder: Builder) -> str | None:
    """Returns an error message if the evaluation settings do not suit the environment, or None."""
    config, spec = builder.config, builder.spec
    if isinstance(config.env, OpenSpielConfig) and spec.num_players == 2:
        return None
    if config.evaluation.exhaustive:
        return (
            "evaluation.exhaustive=true needs a two-player OpenSpiel game, whose positions can be "
            f"enumerated; set it to false for {spec.name}"
        )
    if spec.num_seats > 1:  # validation checks the opponents
        return None
    reason = why_no_matches(config.env, spec)
    others = [name for name in config.evaluation.opponents if name != "random"]
    if reason is None or not others:
        return None
    problem = "has one player, and no opponents; use []"
    if spec.num_players == 2:
        problem = f"can only be played against random moves, because {reason}; use [random]"
    return f"evaluation.opponents has {', '.join(others)}, but {spec.name} {problem}"


def evaluated_env(config: Config) -> EnvConfig:
    """Returns the settings of the environment that a run is evaluated in."""
    env = whole_games(replace(config.env, staggered=False))
    if config.evaluation.max_episode_steps is not None:
        env = replace(env, max_episode_steps=config.evaluation.max_episode_steps)
    return env


def make_pictures(builder: Builder) -> PolicyPictures | None:
    """Returns a renderer of policies, searched as in self-play; None if the game has no grid."""
    config = builder.config
    if not isinstance(config.env, OpenSpielConfig) or not builder.algorithm.supports("search"):
        return None
    from muzero.envs.open_spiel.batched import (  # other games need no OpenSpiel
        OpenSpielFrames,
        load_game,
    )

    game = load_game(config.env)
    if not can_draw(game):
        return None
    # A search that stops early leaves its policy unfinished.
    whole = replace(config, evaluation=replace(config.evaluation, stop_early=False))
    simulations = config.selfplay.num_simulations or config.search.num_simulations
    agent = replace(builder, config=whole).agent(NUM_POSITIONS, simulations)
    rng = np.random.default_rng(role_seed(config, Role.EVALUATION, _PICTURE_BRANCH))
    return PolicyPictures(agent, game, OpenSpielFrames(game, config.env), rng)


def as_metrics(reports: Sequence[dict[str, Any]]) -> dict[str, float]:
    """Converts evaluation reports to scalar metrics."""
    metrics: dict[str, float] = {}
    opponents = [_metric_name(report.get("opponent", "")) for report in reports]
    for number, report in enumerate(reports):
        if "simulations_per_move" in report:
            metrics["evaluation/simulations_per_move"] = report["simulations_per_move"]
        if "episodes" in report:
            metrics |= {f"evaluation/{name}": report[key] for key, name in _SCORES.items()}
            metrics |= {f"evaluation/{name}": report[name] for name in _OPTIONAL if name in report}
            continue
        if "nash_conv" in report:
            metrics |= {f"evaluation/{name}": report[name] for name in _EXACT if name in report}
            continue
        opponent = opponents[number]
        if opponents.count(opponent) > 1:  # runs whose directories have the same name
            opponent = f"{opponent}_{number}"
        if "mean_return" in report:
            metrics |= {f"evaluation/{opponent}/{name}": report[name] for name in _RETURNS}
            continue
        for result, name in _RATES.items():
            if report["games"] > 0:  # otherwise only exhaustive play was requested
                metrics[f"evaluation/{opponent}/{name}"] = report.get(result, 0) / report["games"]
        metrics[f"evaluation/{opponent}/distinct_games"] = report["games"]
        for name in ("optimal_move_rate", "losing_lines"):
            if name in report:
                metrics[f"evaluation/{name}"] = report[name]
    return metrics


def _metric_name(opponent: object) -> str:
    return short_name(str(opponent)).replace(":", "_")


def objective(metrics: Mapping[str, float]) -> float | None:
    """Returns the mean score, or the mean points per game; None if neither exists.

    A draw and an undecided game each count as half a win.
    """
    if (own := read_reports("objective", metrics)) is not None:
        return float(own)
    if "evaluation/score_mean" in metrics:
        return metrics["evaluation/score_mean"]
    results = {
        name: value * (1.0 if name.endswith("/win_rate") else 0.5)
        for name, value in metrics.items()
        if name.startswith("evaluation/")
        and name.endswith(("/win_rate", "/draw_rate", "/undecided_rate"))
    }
    opponents = sum(name.endswith("/win_rate") for name in results)
    return sum(results.values()) / opponents if opponents else None


def cut_short(report: Mapping[str, Any]) -> str | None:
    """Returns a warning if episodes without a time limit were truncated, or None."""
    if "stalled" in report:
        scored = (
            " They are scored as if they had stayed stuck until the limit."
            if "episodes" in report
            else ""
        )
        return (
            f"{report['stalled']} evaluation games were truncated after "
            f"{report['stalled_after']:,} moves, because they showed no sign of ending and the "
            f"environment has no time limit.{scored} Set evaluation.max_episode_steps=... to play "
            "every game that far, or env.max_episode_steps=... in a new run to limit training "
            "episodes too"
        )
    number = report.get("at_step_limit", 0)
    if "step_limit" not in report or number == 0:
        return None
    unit = "steps" if "mean_return" in report else "moves"
    return (
        f"{number} evaluation episodes were truncated after {report['step_limit']:,} {unit}: the "
        "environment has no time limit, and an agent without noise may loop forever. Set "
        "evaluation.max_episode_steps=... to change this limit, or env.max_episode_steps=... in a "
        "new run to limit training episodes too"
    )


def too_few_distinct(reports: Sequence[dict[str, Any]], config: EvaluationConfig) -> str | None:
    """Returns a message if fewer games differ than `evaluation.min_distinct_games`, or None."""
    minimum = config.min_distinct_games
    found = [
        f"only {report['games']} of {report['games_played']} games against {report['opponent']} "
        "differ"
        for report in reports
        if minimum is not None and "games_played" in report and report["games"] < minimum
    ]
    if not found:
        return None
    return (
        f"evaluation.min_distinct_games={minimum}, but {', '.join(found)}; raise "
        f"evaluation.max_opening_moves (now {config.max_opening_moves}) or evaluation.games (now "
        f"{config.games}), or ask for fewer"
    )
