"""Evaluates the agent of a game with seats: exactly if the game is small, and in matches."""

import json
from collections import Counter
from collections.abc import Callable
from contextlib import closing
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from muzero.algorithms.seats.agent import SeatAgent
from muzero.algorithms.seats.matches import Policy, play_deals, rotate, summarize, uniform
from muzero.algorithms.seats.reports import BASELINE, SELF, match_title
from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.config.schema import Config
from muzero.envs.interface import saved_interface
from muzero.envs.registry import make_env
from muzero.evaluation.patience import Patience
from muzero.evaluation.progress import note_stage
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import load_agent, load_config_for_inference

if TYPE_CHECKING:
    from muzero.algorithms.seats.nash_conv import InformationStates

_MOST_GAMES = 100


class SeatEvaluator:
    """Makes the reports of `RunEvaluator` for a game with seats.

    Args:
        env: The environment's settings, with a limit on the length of a game.

    Raises:
        ValueError: An opponent is a run of another game.
    """

    def __init__(self, builder: Builder, agent: SeatAgent, env: EnvConfig) -> None:
        self._builder, self._agent, self._env = builder, agent, env
        self._opponents = {
            name: self._opponent(name) for name in builder.config.evaluation.opponents
        }
        self._game, self._is_constant_sum = None, False
        if isinstance(env, OpenSpielConfig):  # other games need no OpenSpiel
            from muzero.algorithms.seats.nash_conv import is_constant_sum
            from muzero.envs.open_spiel.loading import load_game

            self._game = load_game(env)
            self._is_constant_sum = is_constant_sum(self._game) and builder.spec.num_seats > 1

    def _opponent(self, name: str) -> Policy:
        if name == "random":
            return uniform
        configs = self._builder.config, load_config_for_inference(name)
        own, other = map(_game, configs)
        if own != other:
            raise ValueError(
                f"the opponent {name} was trained with {other}, but this run with {own}; choose a "
                "run with the same settings"
            )
        # As text, because equal dictionaries may order their keys differently.
        if len({json.dumps(saved_interface(each.env).get("agents")) for each in configs}) > 1:
            raise ValueError(
                f"the opponent {name} was trained with other bounds, or another order of agents or "
                "keys (env.interface), so it would misread this run's observations; choose a run "
                "of the same version of the environment"
            )
        agent = load_agent(Path(name), device="cpu")
        assert isinstance(agent, SeatAgent)
        return agent.distribution

    @cached_property
    def _table(self) -> "InformationStates | None":
        trained = self._builder.config.env
        if self._game is None or trained.num_stacked_frames > 1 or trained.max_episode_steps:
            return None
        from muzero.algorithms.seats.nash_conv import InformationStates

        return InformationStates.of(self._game, self._builder.spec)

    def __call__(self, seed: int, folder: Path | None, patience: Patience) -> list[dict[str, Any]]:
        """Returns the exact report if there is one, and one report for each kind of match."""
        policy, num_deals = self._agent.distribution, self._builder.config.evaluation.games
        reports = [] if self._table is None else [self._table.report(policy)]
        if num_deals == 0:
            return reports

        def report(name: str, play: Callable[..., npt.NDArray[np.float64]]) -> dict[str, Any]:
            note_stage(match_title(name))
            ends: Counter[str] = Counter()
            returns = play(num_deals, seed, ends, patience)
            return {"opponent": name} | summarize(returns) | ends | patience.take()

        with closing(make_env(self._env, min(num_deals, _MOST_GAMES))) as env:
            seats = env.spec.num_seats
            if seats > 1:
                for name, opponent in self._opponents.items():
                    reports.append(report(name, partial(rotate, env, policy, opponent)))
            if not self._is_constant_sum:  # otherwise the mean over the seats is known
                for name, everyone in ((SELF, policy), (BASELINE, uniform)):
                    reports.append(report(name, partial(play_deals, env, [everyone] * seats)))
        return reports


def _game(config: Config) -> dict[str, Any]:
    """Returns the settings that two runs must share to play each other."""
    env = config.env
    settings: dict[str, Any] = {"seats": env.seats, "num_stacked_frames": env.num_stacked_frames}
    if isinstance(env, GymConfig):
        names = ("id", "kwargs", "action_bins", "channels", "compatibility")
        return settings | {name: getattr(env, name) for name in names}
    if isinstance(env, OpenSpielConfig):
        from muzero.envs.open_spiel.loading import load_any_game

        game = load_any_game(env)
        return settings | {"game": game.get_type().short_name} | game.get_parameters()
    return settings
