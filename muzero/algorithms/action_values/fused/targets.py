"""`ActionValueObjective.prepare` on arrays: the returns, imagined steps and running statistics.

Shapes: `B` batch size, `K` steps of a return, `L` latent size, `A` size of an encoded action, `P`
real transitions on which the model is measured.
"""

import math
from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
import torch

from mcts.base import BoolArray
from muzero.accel.training.kernels import Array
from muzero.algorithms.action_values.fused.policy_iteration import ActorCritic, QLearning
from muzero.algorithms.action_values.kernels.critics import mean
from muzero.algorithms.action_values.kernels.network import FusedActionValues
from muzero.algorithms.action_values.loss import (
    INPUT_RATE,
    NOVELTY_BATCHES,
    RETURN_RATE,
    TYPICAL_NOVELTY,
    ActionValueObjective,
    probes,
)
from muzero.replay.batch import Batch


class Targets(NamedTuple):
    """What the networks learn from. With the model, `B` imagined steps follow the real ones."""

    latent: Array
    """`[B, L]` or `[2 B, L]`."""
    action: Array
    """`[B, A]` or `[2 B, A]`."""
    value: Array
    """`[B]` or `[2 B]` returns."""
    change: Array | None = None
    """`[B, L + 1]` the real changes of the latent states, and the rewards."""
    one_step: Array | None = None
    """`[2, P]` the model's predictions of one-step returns, and the real ones."""


class Ends(NamedTuple):
    """Returns up to the states that they bootstrap from."""

    reward: Array
    discount: Array
    latent: Array
    legal: BoolArray | None


class TargetMaker:
    """Computes the targets of `objective`, whose network and rollouts it updates."""

    def __init__(
        self,
        objective: ActionValueObjective,
        network: FusedActionValues,
        target: FusedActionValues,
        iteration: QLearning | ActorCritic,
    ) -> None:
        self._module, self._config = objective.network, objective.config
        self._network, self._target, self._iteration = network, target, iteration
        self._gamma = objective.context.discount
        steps = np.arange(self._config.num_unroll_steps + 1)
        self._discounts = (self._gamma**steps).astype(np.float32)
        rollouts = objective.state.get("rollouts")
        self._rollouts = None if rollouts is None else rollouts.numpy()

    def make(self, batch: Batch, draws: Mapping[str, Array], interval: int | None) -> Targets:
        """Returns the targets of a batch.

        Args:
            interval: The steps from one update of the statistics to the next; None to skip it.
        """
        network, size, following = self._network, len(batch.weight), batch.next_observation
        assert following is not None
        if network.awaits_unit:
            self._module.to_unit(torch.tensor(batch.reward))
        paid, went_on = batch.reward / network.unit, batch.observation_mask[:, 0]
        reward, discount, end = self._n_step(batch, paid)
        observations = [np.asarray(batch.observation), following[end]]
        observations += [] if interval is None else [following[:, 0]]
        features = self._module.encoder(torch.from_numpy(np.concatenate(observations))).numpy()
        legal = None
        if batch.legal is not None and batch.next_legal is not None:
            masks = [batch.legal > 0.0, batch.next_legal[end], batch.next_legal[:, 0]]
            legal = np.concatenate(masks[: len(observations)])
        if interval is not None:
            has_outcomes = (paid[:, 0] != paid[0, 0]).any() or not went_on.all()
            network.num_updates += (1, interval * has_outcomes)
            self._update_inputs(features[:size], batch.legal, self._rate(interval * INPUT_RATE))
        latents = network.latent(features, legal)
        latent, action = latents[:size], network.critic.encode(batch.action[:, 0])
        real, later = slice(size, 2 * size), slice(2 * size, None)
        ends = Ends(reward, discount, latents[real], None if legal is None else legal[real])
        if interval is None or self._rollouts is None:
            value, _ = self._returns(ends, draws["noise"][:2, :size], explores=False)
            targets = Targets(latent, action, value)
        else:
            change = np.concatenate([(latents[later] - latent) * went_on[:, None], paid[:, :1]], 1)
            network.changes.update(change, self._rate(interval * INPUT_RATE))
            next_legal = None if legal is None else legal[later]
            step = Ends(paid[:, 0], self._gamma * went_on, latents[later], next_legal)
            targets = self._with_imagined(latent, action, ends, step, draws)._replace(change=change)
        if interval is not None:
            network.returns.update(targets.value[:size, None], self._rate(interval * RETURN_RATE))
        return targets

    def _rate(self, lowest: float) -> float:
        return max(1.0 / int(self._network.num_updates[0]), min(lowest, 1.0))

    def _update_inputs(self, features: Array, legal: Array | None, rate: float) -> None:
        network = self._network
        assert network.features is not None
        network.features.update(features, rate)
        if network.masks is not None and legal is not None:
            network.masks.update(legal, rate)

    def _n_step(
        self, batch: Batch, paid: Array
    ) -> tuple[Array, Array, tuple[npt.NDArray[Any], ...]]:
        """Returns the rewards and discounts `[B]` of the returns, and their ends in `[B, K]`."""
        is_included = np.ones_like(paid)
        np.cumprod(self._follows_policy(batch), 1, out=is_included[:, 1:])
        length = is_included.sum(1).astype(np.int64)
        end = np.arange(len(paid)), length - 1
        reward = (self._discounts[:-1] * paid * is_included).sum(1)
        return reward, self._discounts[length] * batch.observation_mask[end], end

    def _follows_policy(self, batch: Batch) -> Array:
        """Returns `[B, K - 1]`: 0 for the steps after the first that a return must not include."""
        follows: Array = batch.policy_mask[:, 1:-1]
        iteration = self._iteration
        if not (self._config.greedy_returns and isinstance(iteration, QLearning) and follows.size):
            return follows

        assert batch.next_observation is not None
        samples, steps = np.indices(follows.shape).reshape(2, -1)
        observation = torch.from_numpy(batch.next_observation[samples, steps])
        legal = None if batch.next_legal is None else batch.next_legal[samples, steps]
        latent = self._network.latent(self._module.encoder(observation).numpy(), legal)
        action = self._network.critic.encode(batch.action[samples, steps + 1])
        return follows * iteration.is_greedy(latent, action, legal).reshape(follows.shape)

    def _returns(self, ends: Ends, noise: Array, *, explores: bool) -> tuple[Array, Array]:
        """Returns the returns, with the novelty bonus, and the actions at their ends."""
        network, bonus = self._network, self._config.novelty_bonus
        value, action = self._iteration.evaluate(ends.latent, ends.legal, noise, explores=explores)
        value = self._target.unscaled(value)
        if bonus > 0.0:
            decay = math.exp(-int(network.num_updates[1]) / NOVELTY_BATCHES)
            observed = ends.latent[:, : self._module.num_observed]
            novelty = np.log1p(mean(observed * observed, 1)) - TYPICAL_NOVELTY
            span = np.minimum(1.0 - ends.discount, 1.0 - self._discounts[-1])
            value += (bonus * decay * float(network.value_scale[1])) * novelty * span
        return ends.reward + ends.discount * value, action

    def _with_imagined(
        self, latent: Array, action: Array, n_step: Ends, step: Ends, draws: Mapping[str, Array]
    ) -> Targets:
        """Advances the rollouts by one step, and returns the targets of real and imagined steps."""
        assert self._rollouts is not None
        size, count = len(latent), len(probes(latent))
        rollouts = self._rollouts[:size]
        start, move = rollouts[:, : latent.shape[1]], rollouts[:, latent.shape[1] :]
        states, actions = np.concatenate([latent, start]), np.concatenate([action, move])
        reached, gained, continues = self._target.imagine(
            np.concatenate([start, probes(latent)]), np.concatenate([move, probes(action)])
        )
        legal = None
        if n_step.legal is not None and step.legal is not None:
            unknown = np.zeros((len(reached), step.legal.shape[1]), np.bool_)
            legal = np.concatenate([n_step.legal, unknown, probes(step.legal)])
        ends = Ends(
            np.concatenate([n_step.reward, gained, probes(step.reward)]),
            np.concatenate([n_step.discount, self._gamma * continues, probes(step.discount)]),
            np.concatenate([n_step.latent, reached, probes(step.latent)]),
            legal,
        )
        noise = draws["noise"][:2]
        noise = np.concatenate([noise, *[noise[:, :count]] * 2], 1)
        returns, next_action = self._returns(ends, noise, explores=True)
        steps = np.concatenate([ends.latent, next_action], 1)
        goes_on = draws["end"] < continues[:size]
        rollouts[:] = np.where(goes_on[:, None], steps[size : 2 * size], steps[:size])
        if not np.isfinite(rollouts).all():
            np.nan_to_num(rollouts, copy=False)
        value = np.minimum(returns[: 2 * size], returns[:size].max())
        return Targets(states, actions, value, None, returns[2 * size :].reshape(2, count))
