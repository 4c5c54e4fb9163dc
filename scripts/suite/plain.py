"""The plain learner as an agent of the suite, and its matches against the trainer's agents."""

import time
from collections.abc import Callable, Iterator, Sequence
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

from muzero.config.schema import Config
from muzero.config.store import CONFIG_FILE, load_config
from muzero.envs.game import Game, GameState, information, is_gym_game, is_gym_position
from muzero.runs import Run
from suite import scoring
from suite.task import Result, RunDirs
from suite.trial import Trial
from suite.yardstick import LADDER

if TYPE_CHECKING:
    from baselines.plain_learner import PlainLearner

SECONDS_PER_MOVE = 0.05
WEIGHTS_FILE = "plain.pt"


class TimedPlayer:
    """Chooses one move at a time, and measures the CPU time of those that are not forced."""

    num_frames = 1

    def __init__(self, choose: Callable[[GameState], int]) -> None:
        self._choose = choose
        self._seconds: list[float] = []

    @property
    def seconds_per_move(self) -> float:
        """The mean without the first move, which loads kernels. It starts at the limit."""
        later = self._seconds[1:]
        return sum(later) / len(later) if later else SECONDS_PER_MOVE

    def select(self, states: Sequence[GameState], seeds: Sequence[int]) -> list[int]:
        """Returns an action for each state."""
        return [self._move(state) for state in states]

    def _move(self, state: GameState) -> int:
        if len(legal := state.legal_actions()) == 1:
            return legal[0]
        start = time.process_time()
        action = self._choose(state)
        self._seconds.append(time.process_time() - start)
        return action


def plain(trial: Trial) -> Result:
    """Trains the plain learner with the trainer's budget, and plays the job's opponents."""
    import torch

    from muzero.envs.registry import make_game
    from muzero.evaluation.evaluator import make_opponent

    config = trial.config()
    game = make_game(config.env)
    learner = _learner(config, game)
    start = cache(time.process_time)  # as for the trainer, the clock starts after the imports

    def progress(num_moves: int) -> float:
        if trial.minutes is None:
            return num_moves / (trial.steps or 1)
        return (time.process_time() - start()) / (60 * trial.minutes)

    costs = {"env_steps": learner.train(progress), "seconds": time.process_time() - start()}
    trial.run_dir.mkdir(parents=True, exist_ok=True)
    torch.save(learner.network.state_dict(), trial.run_dir / WEIGHTS_FILE)

    player = _plain_player(learner, lambda: SECONDS_PER_MOVE)
    played = {
        name: scoring.play_match(player, make_opponent(name, game), game, trial.episodes)
        for name in trial.job.opponents or LADDER[:1]
    }
    return costs | scoring.totals(played)


def against_plain(runs: RunDirs, games: int) -> Iterator[str]:
    """Yields the points of the trainer's agents against the plain learner of the same seed.

    The plain learner gets as much time per move as the agent uses, which may be below the limit.
    """
    for (agent, seed), run_dir in runs.items():
        if (rival_dir := runs.get(("plain", seed))) and (run_dir / CONFIG_FILE).is_file():
            yield f"{agent}_{seed} against plain_{seed}: {_duel(run_dir, rival_dir, games)}"


def _duel(run_dir: Path, rival_dir: Path, games: int) -> str:
    import torch

    from muzero.envs.registry import make_game

    torch.set_num_threads(1)
    config = load_config(run_dir)
    game = make_game(config.env)
    learner = _learner(config, game)
    learner.network.load_state_dict(torch.load(rival_dir / WEIGHTS_FILE))
    own = _agent_player(Run(run_dir), config)
    rival = _plain_player(learner, lambda: own.seconds_per_move)

    report = scoring.play_match(own, rival, game, games)
    return (
        f"{scoring.described(report)}, with {1000 * own.seconds_per_move:.0f} and "
        f"{1000 * rival.seconds_per_move:.0f} ms of CPU time per move"
    )


def _learner(config: Config, game: Game) -> "PlainLearner":
    from baselines.plain_learner import PlainLearner
    from baselines.plain_positions import GymRules, OpenSpielRules, Rules

    rules: Rules
    if is_gym_game(game):
        rules = GymRules(game.row_at(game.start(0)).env.unwrapped)
    else:
        rules = OpenSpielRules(game)
    return PlainLearner(rules, has_chance=information(game).has_chance, seed=config.seed)


def _plain_player(learner: "PlainLearner", seconds: Callable[[], float]) -> TimedPlayer:
    from baselines.plain_positions import Position

    def choose(state: GameState) -> int:
        position = Position(state, state.current_player(), False, state.returns()[0])
        if is_gym_position(state):
            position.state = state.running().env.unwrapped
            position.mask = state.legal
        return learner.choose(position, seconds())

    return TimedPlayer(choose)


def _agent_player(run: Run, config: Config) -> TimedPlayer:
    """Searches as `Agent.choose` does with `seconds`, but by the CPU's clock."""
    from muzero.evaluation.acting import Single
    from muzero.evaluation.play_search import MAX_SIMULATIONS
    from muzero.runtime.assembly.components import Builder
    from muzero.runtime.players import agent_player

    agent = run.agent(batch_size=1)
    player = agent_player(Builder.of(config), agent)

    def choose(state: Any) -> int:
        states = [state]
        seen = player.observations(states), player.legal(states), states
        agent.actor.warm_up(*seen)
        deadline = time.process_time() + SECONDS_PER_MOVE
        decision = agent.actor.decide(
            *seen,
            is_due=lambda: time.process_time() >= deadline,
            single=Single(player.line(state), MAX_SIMULATIONS),
        )
        return int(player.numbering.actions(decision.actions, player.to_play(states))[0])

    return TimedPlayer(choose)
