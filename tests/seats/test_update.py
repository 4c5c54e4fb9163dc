"""The returns of each seat, and the fixed point of the regularized update."""

import numpy as np
import pytest
import torch

from muzero.algorithms.seats.loss import SeatObjective
from muzero.algorithms.seats.network import SeatNetwork
from muzero.algorithms.seats.recorder import Moves, SeatRecorder
from muzero.config.learner import LearnerConfig
from muzero.envs.base import EnvSpec, TimeStep
from muzero.envs.seats import PLAYING, TERMINATED, TRUNCATED
from muzero.learner.context import Context
from muzero.learner.inputs import Inputs
from muzero.network.base import NetworkSpec

SPEC = EnvSpec(name="game", frame_shape=(1,), frame_dtype=np.dtype("f"), num_actions=1, num_seats=2)
GOES_ON = (PLAYING, PLAYING)


def returns_of(script, length):
    """Returns the return by move. Move `n` has the value 10 n, the action value 10 n + 2."""
    recorder, found = SeatRecorder(SPEC, 1, length=length, discount=0.5, td_lambda=0.5), {}
    for number, (seat, rewards, ends, trace) in enumerate(script, 1):
        before = TimeStep.standing(np.float32([[number]]), np.ones((1, 1), bool), np.int32([seat]))
        after = TimeStep(
            **dict.fromkeys(("frame", "legal", "to_play", "reward", "score")),
            terminated=None,
            truncated=None,
            seat_rewards=np.float32([rewards]),
            seat_ends=np.int8([ends]),
        )
        moves = Moves(0, np.ones((1, 1)), 10 * number, 10 * number + 2, trace, trace > 0, 0)
        for segment in recorder.record(before, after, moves):
            found |= dict(zip(segment.frame[:, 0].tolist(), segment.reward.tolist(), strict=True))
    return found


def test_a_move_collects_its_seats_rewards_until_that_seat_moves_again():
    script = [
        (0, (1, 100), GOES_ON, 1.0),  # seat 1 has no move yet to which 100 could belong
        (1, (2, 3), GOES_ON, 1.0),
        (0, (4, 5), (TERMINATED, PLAYING), 0.5),
        (1, (98, 6), (TERMINATED, TRUNCATED), 1.0),  # seat 0 is paid one round after it left
    ]
    last, late = 6 + 0.5 * 40, 4 + 0.5 * 98
    assert returns_of(script, length=4) == {
        1: 3 + 0.5 * (30 + 0.5 * 0.5 * (late - 32)),
        2: 8 + 0.5 * (40 + 0.5 * (last - 42)),
        3: late,
        4: last,
    }


def test_open_moves_wait_for_the_next_window_and_dropped_ones_never_appear():
    script = [
        (0, (1, 0), GOES_ON, 1.0),
        (0, (2, 0), GOES_ON, 1.0),
        (1, (4, 0), GOES_ON, 0.0),
        (1, (8, 7), (TERMINATED, TERMINATED), 1.0),
    ]
    assert returns_of(script, length=2) == {1: 1 + 0.5 * 20, 2: 14, 4: 7}


def test_the_policy_converges_to_the_softmax_of_the_advantages_whatever_policy_played():
    torch.manual_seed(0)
    network = SeatNetwork(NetworkSpec(observation_shape=(1,), num_actions=3, num_seats=1), [8])
    config = LearnerConfig(policy_temperature=0.8, schedule="constant", value_loss_weight=1.0)
    objective = SeatObjective(Context(network, config), {})
    action = torch.tensor([[0, 0, 0, 1]])
    inputs = Inputs(*[None] * 13)._replace(
        observation=torch.ones(4, 1),
        action=action,
        reward=5.0 + action.float(),
        policy=torch.tensor([0.75, 0.25, 0.0]).expand(2, 4, 3),
        weight=torch.ones(4),
    )
    optimizer = torch.optim.SGD(network.parameters(), 0.02)
    for _ in range(400):
        step = objective.prepare(inputs._replace(draws=objective.draw(inputs, torch.Generator())))
        unrolled = objective.unroll(step)
        optimizer.zero_grad()
        sum(part.total for part in objective.terms(unrolled, step, None).values()).backward()
        optimizer.step()
    policy, gap = unrolled.log_policy[0].exp().tolist(), 1 / network.advantage_unit()
    better = torch.sigmoid(gap / 0.8).item()
    assert policy == pytest.approx([1 - better, better, 0.0], abs=0.02)
    assert unrolled.value[0].item() == pytest.approx(5.0 + better, abs=0.03)
