"""The factories of `algorithm=seats`."""

from functools import partial

import numpy as np

from muzero.algorithms.seats.agent import SeatAgent
from muzero.algorithms.seats.network import SeatNetwork
from muzero.algorithms.seats.recorder import SeatRecorder
from muzero.algorithms.seats.selfplay import SeatModel, SeatPlay
from muzero.algorithms.seats.translator import SeatTranslator
from muzero.envs.registry import make_env
from muzero.evaluation.agent import Agent
from muzero.runtime.assembly.components import Builder


def make_selfplay(
    builder: Builder, num_games: int, seed: np.random.SeedSequence, model: None
) -> SeatPlay:
    """Builds self-play in which every seat samples the policy."""
    config = builder.config
    recorder = partial(
        SeatRecorder,
        builder.spec,
        num_games,
        length=config.selfplay.segment_length,
        discount=config.targets.gamma,
        td_lambda=config.targets.td_lambda,
    )
    network = builder.network()
    assert isinstance(network, SeatNetwork)
    return SeatPlay(make_env(config.env, num_games), SeatModel(network), recorder, seed)


def make_agent(builder: Builder, batch_size: int, num_simulations: int | None) -> SeatAgent:
    """Builds an agent that samples the policy."""
    return SeatAgent(builder.network_model(batch_size, 1), batch_size)


def add_translator(builder: Builder, agent: Agent) -> None:
    """Lets the agent take its environment's observations. The translator stacks their frames."""
    agent.translator = SeatTranslator(builder.config.env, builder.spec)
