"""Runs all measurements of a diagnosis on a saved agent."""

import math
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import numpy as np
from torch import Tensor

from muzero.config.algorithms import algorithm_of
from muzero.config.dynamics import use_dynamics
from muzero.config.store import load_config
from muzero.diagnosis.action_values import action_values
from muzero.diagnosis.chance import chance_statistics
from muzero.diagnosis.exact_states import exact_states
from muzero.diagnosis.trajectories import Player, collect
from muzero.diagnosis.unroll_errors import policy_statistics, unroll_errors
from muzero.diagnosis.verdict import verdict
from muzero.envs.registry import make_env
from muzero.network.chance import StochasticNetwork
from muzero.network.changes.base import ChangesNetwork
from muzero.report.diagnosis import Diagnosis, Score
from muzero.runtime.assembly.components import Builder
from muzero.runtime.periodic_evaluation.evaluator import RunEvaluator, limited_env, with_short_plans
from muzero.runtime.players import acting_weights, open_checkpoint

SIMULATIONS = (0, 4, 16, 64)
NUM_ENVS = 16
NUM_SNAPSHOTS = 4
MIN_DEPTH = 5
"""Errors are measured at least this deep, since searches go beyond the trained unroll length."""


def diagnose(
    run_dir: Path,
    *,
    step: int | None = None,
    games: int = 32,
    num_steps: int = 200,
    simulations: Sequence[int] = SIMULATIONS,
    seed: int = 0,
    on_progress: Callable[[str], None] = lambda _: None,
) -> Diagnosis:
    """Measures the model of a run on fresh games, on the CPU.

    Args:
        step: Learner step of the checkpoint; None takes the newest.
        games: Games or episodes played for each number of simulations.
        num_steps: Steps played in each of `NUM_ENVS` environments for the prediction errors.
        simulations: Simulation budgets to compare, starting with 0.
        seed: Selects the games, none of which training has evaluated.
        on_progress: Called with a description of each stage, which can take minutes.

    Raises:
        ValueError: If the run has no usable checkpoint, or `games` or `num_steps` is below 2.
    """
    for name, number in (("games", games), ("steps", num_steps)):
        if number < 2:
            raise ValueError(f"{name}={number} is too small to measure anything; use at least 2")
    config = load_config(run_dir)
    if reason := algorithm_of(config).why_not("diagnosis"):
        raise ValueError(f"{reason}; muzero-evaluate measures its policy")
    if config.search.switches_dynamics:  # it has trained its model, whatever it searches
        use_dynamics(config.search, "learned")
    config.runtime.device = "cpu"
    config.evaluation = replace(
        config.evaluation,
        games=games,
        exhaustive=False,
        opponents=config.evaluation.opponents or ["random"],
    )
    builder = Builder.of(config)
    weights, version = acting_weights(open_checkpoint(run_dir, step), builder)
    network = builder.network().eval()
    network.load_state_dict(weights)
    agent = builder.agent(NUM_ENVS, config.search.num_simulations)
    agent.model.load(weights, version)
    agent.reseed(seed)
    rng = np.random.default_rng(seed)
    is_learned = config.search.dynamics == "learned"
    values, notes = None, []
    with closing(make_env(limited_env(builder), NUM_ENVS)) as env:
        player = Player(env, agent, config.targets.gamma)
        # Restoring a snapshot replays the episode so far, so snapshots are taken early.
        times = rng.permutation(num_steps // 2)[:NUM_SNAPSHOTS].tolist()
        on_progress(f"Playing {num_steps} steps in each of {NUM_ENVS} environments")
        data = collect(player, num_steps, times, rng)
        if is_learned:
            on_progress("Comparing action values with real rollouts")
            try:
                values = action_values(network, player, data.snapshots, rng)
            except ValueError as error:
                notes.append(f"Action values were not measured: {error}")
        else:
            notes.append("The search uses the rules of the game, so no dynamics were measured.")
    max_depth = max(config.learner.num_unroll_steps, MIN_DEPTH) if is_learned else 0
    trained_edges, chance = config.learner.num_unroll_steps, None
    model = builder.algorithm.name
    if config.network.has_action_values:  # its unroll length is that of the returns
        trained_edges = 1
    policy = policy_statistics(network, data)
    if isinstance(network, StochasticNetwork):
        trained_edges *= 2  # each step of the environment is two edges of the tree
        chance = chance_statistics(network, data) if is_learned else None
    exact = None
    if is_learned and isinstance(network, ChangesNetwork) and not config.network.num_latent_steps:
        exact = exact_states(network, data)

    scores = []
    for count in simulations:
        on_progress(f"Evaluating {games} games with {count} simulations")
        scores.append(_score(builder, weights, version, count, seed))
    diagnosis = Diagnosis(
        step=version,
        reward_std=float(data.reward.std()),
        return_std=float(data.returns.std()),
        errors=unroll_errors(network, data, max_depth),
        policy=policy,
        scores=scores,
        action_values=values,
        chance=chance,
        exact_states=exact,
        searches_beyond_unroll=is_learned and (config.search.max_depth or math.inf) > trained_edges,
        model=model,
        notes=notes,
    )
    return replace(diagnosis, verdict=verdict(diagnosis))


def _score(
    builder: Builder, weights: dict[str, Tensor], version: int, simulations: int, seed: int
) -> Score:
    """Evaluates one budget: the mean return, or the fraction of points against all opponents."""
    evaluation = replace(builder.config.evaluation, num_simulations=simulations)
    builder = replace(builder, config=replace(builder.config, evaluation=evaluation))
    reports = RunEvaluator(with_short_plans(builder)).evaluate(weights, version, fresh_seed=seed)
    scores: list[float] = []
    for report in reports:
        if "scores" in report:
            scores += report["scores"]
        else:
            halves = report["draws"] + report["undecided"]
            scores += [1.0] * report["wins"] + [0.5] * halves + [0.0] * report["losses"]
    error = float(np.std(scores)) / math.sqrt(max(len(scores) - 1, 1))
    return Score(simulations=simulations, mean=float(np.mean(scores)), standard_error=error)
