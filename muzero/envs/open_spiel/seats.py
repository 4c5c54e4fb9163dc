"""OpenSpiel games with hidden information, simultaneous moves, or any number of players."""

from collections.abc import Sequence
from typing import Any

import numpy as np
import pyspiel
from open_spiel.python.observation import INFO_STATE_OBS_TYPE, make_observation

from muzero.config.environments import OpenSpielConfig
from muzero.envs.base import BoolArray, EnvSpec, FloatArray
from muzero.envs.interface import with_interface
from muzero.envs.open_spiel.loading import load_any_game, load_game
from muzero.envs.open_spiel.returns import returns_of
from muzero.envs.seats import (
    STANDARDIZES,
    STEPS_PER_ROUND,
    SeatBatch,
    SeatGame,
    next_seed,
    sample_actions,
    seat_spec,
)

_CHANCE, _TERMINAL = int(pyspiel.PlayerId.CHANCE), int(pyspiel.PlayerId.TERMINAL)
_NUM_PROBE_GAMES, _NUM_PROBE_MOVES = 4, 100


class SeatView:
    """Reads what the player to move knows: its information state, or else its observation.

    Raises:
        ValueError: The game declares a tensor that it does not implement.
    """

    def __init__(self, game: pyspiel.Game) -> None:
        self.game = game
        self.recalls = game.get_type().provides_information_state_tensor
        """Whether the tensor holds all that the player has seen and done."""
        try:
            self._observer: Any = make_observation(
                game, INFO_STATE_OBS_TYPE if self.recalls else None
            )
            self.num_features = len(self._observer.tensor)
        except (pyspiel.SpielError, AttributeError, TypeError) as error:
            raise ValueError(
                f"env.game={game} cannot be learned by this trainer: OpenSpiel does not implement "
                f"its observation tensor ({error})"
            ) from error

    def read(self, state: pyspiel.State, seat: int, features: FloatArray, legal: BoolArray) -> None:
        """Like `SeatGame.observe`, for a state in which `seat` is to move."""
        self._observer.set_from(state, seat)
        features[: self.num_features] = self._observer.tensor
        for action in state.legal_actions():
            legal[action] = True


class OpenSpielSeats(SeatGame):
    """One OpenSpiel game, whose chance outcomes are sampled internally."""

    state: pyspiel.State

    def __init__(self, view: SeatView) -> None:
        self._view = view
        model = view.game.get_type().reward_model
        self._rewards_at_end = model == pyspiel.GameType.RewardModel.TERMINAL
        self._is_converted = view.game.get_type().short_name == "turn_based_simultaneous_game"

    def reset(self, seed: int) -> None:
        """Starts a game. The seed alone gives the random number of its n-th chance event."""
        self.state, self._random = self._view.game.new_initial_state(), seed
        self._returns: Sequence[float] | None = None
        self._settle()

    def step(self, action: int) -> Sequence[float] | None:
        """Plays an action. Rewards are differences of returns, as in `OpenSpielEnv`."""
        if self._is_converted:
            joint: Any = self.state.simultaneous_game_state()
            number = joint.move_number()
            self.state.apply_action(action)
            self.has_stepped = joint.move_number() > number
        else:
            self.state.apply_action(action)
        self._settle()
        if self._rewards_at_end and self.seat >= 0:
            return None
        before, now = self._returns, returns_of(self.state)
        self._returns = now
        return now if before is None else [a - b for a, b in zip(now, before, strict=True)]

    def observe(self, features: FloatArray, legal: BoolArray) -> None:
        """Writes the mover's tensor and legal actions."""
        self._view.read(self.state, self.seat, features, legal)

    def observe_final(self, seat: int, features: FloatArray) -> bool:
        """Writes the mover's tensor. The other seats would see more before their next moves."""
        if seat == self.seat:
            self.observe(features, np.zeros(self._view.game.num_distinct_actions(), np.bool_))
        return seat == self.seat

    def _settle(self) -> None:
        state = self.state
        while (player := state.current_player()) == _CHANCE:
            self._random = next_seed(self._random)
            draw = self._random / 2**64
            for action, probability in state.chance_outcomes():  # noqa: B007
                draw -= probability
                if draw < 0.0:
                    break
            state.apply_action(action)
        self.seat = -1 if player == _TERMINAL else player


def describe_env(config: OpenSpielConfig) -> OpenSpielConfig:
    """Returns `config` with the entries of `env.interface` that a game with seats needs.

    Most tensors hold only 0 and 1, and standardizing them would only cost time.
    """
    env, rng, is_binary = make_batch(config, _NUM_PROBE_GAMES), np.random.default_rng(0), True
    step = env.reset(0)
    for _ in range(_NUM_PROBE_MOVES):
        is_binary &= bool(((step.frame == 0.0) | (step.frame == 1.0)).all())
        step = env.step(sample_actions(step.legal, rng))
    is_converted = load_any_game(config).get_type().dynamics != pyspiel.GameType.Dynamics.SEQUENTIAL
    steps = 1 if is_converted else env.spec.num_seats
    return with_interface(config, **{STANDARDIZES: not is_binary, STEPS_PER_ROUND: steps})


def make_spec(config: OpenSpielConfig) -> EnvSpec:
    """Returns the spec of the configured game. Raises ValueError if it is unsupported."""
    return _spec(config, SeatView(load_game(config)))


def _spec(config: OpenSpielConfig, view: SeatView) -> EnvSpec:
    game, notes = view.game, []
    is_hidden = game.get_type().information != pyspiel.GameType.Information.PERFECT_INFORMATION
    if is_hidden and not view.recalls and config.num_stacked_frames == 1:
        notes.append(
            "OpenSpiel has no information-state tensor for this game, so a seat sees only its "
            "current observation; env.num_stacked_frames adds its earlier ones"
        )
    longest = game.max_game_length()
    return seat_spec(
        config,
        num_features=view.num_features,
        num_seats=game.num_players(),
        num_actions=game.num_distinct_actions(),
        max_episode_steps=min(longest, config.max_episode_steps or longest),
        notes=tuple(notes),
    )


def make_batch(config: OpenSpielConfig, batch_size: int) -> SeatBatch:
    """Returns `batch_size` games. Raises ValueError if the game is unsupported."""
    view = SeatView(load_game(config))
    return SeatBatch(config, _spec(config, view), [OpenSpielSeats(view) for _ in range(batch_size)])
