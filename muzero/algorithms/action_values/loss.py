"""The objective of `ActionValueNetwork`: temporal-difference learning on real and imagined steps.

Each batch trains the critics on `B` real n-step returns and on `M` imagined transitions. Those come
from rollouts of the model that branch off replayed states and advance by one step per batch. Their
weight is the model's measured trust, so an inaccurate model leaves a model-free learner.

Small networks spend their time on operator calls, about half of them for the model and the running
statistics. While the trust is low, `learner.imagination_interval` leaves both out of most steps.
The package `fused` computes the same without PyTorch, and has to follow any change here.

Shapes: `B` batch size, `K` steps of a return, `E` ensemble size, `L` latent size, `A` size of an
encoded action, `M` real transitions from which the model learns, `P` those on which it is measured.
"""

from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy.typing as npt
import torch
from torch import Tensor
from torch.nn import functional as F

from muzero.algorithms.action_values.network import ActionValueNetwork
from muzero.algorithms.action_values.policy_iteration import QLearning, make_policy_iteration
from muzero.algorithms.action_values.transition import Difference, change_to
from muzero.config.learner import LearnerConfig
from muzero.learner.auxiliary import AuxiliaryLoss
from muzero.learner.context import AVERAGED_TARGET, NEXT_OBSERVATION, TARGET_NETWORK, Context
from muzero.learner.inputs import Inputs
from muzero.learner.losses.cross_entropy import Part
from muzero.learner.losses.value_metrics import value_metrics
from muzero.learner.objective import Loss, Objective
from muzero.network.row_actions import entropy
from muzero.network.transition import Outcome

ROLLOUT_LENGTH = 5
"""Mean length of an imagined rollout, unless the model ends it."""
NUM_PROBES = 16
TRUSTED = 0.5
"""Above this trust, imagined steps are worth their time, and every batch has them."""
EMBEDDED_STRIDE = 4
"""`B / M` with a learned latent state, where each such transition costs two more encodings."""
INPUT_RATE, RETURN_RATE, ERROR_RATE = 0.002, 0.006, 0.004
"""Rates of the running statistics, per batch."""
LARGEST_ERROR = 4.0
"""Keeps one outlier from deciding the trust for thousands of batches."""
NOVELTY_BATCHES = 1_000
"""The novelty bonus decays by a factor of e over this many batches with differing outcomes."""
TYPICAL_NOVELTY = 0.6
"""Subtracted from the novelty, so that the bonus does not reward mere survival."""


class Targets(NamedTuple):
    """What `prepare` computes without gradients. Imagined steps follow the real ones."""

    imagined: Tensor | None
    """`[M, L]` latent states of the imagined steps."""
    action: Tensor
    """`[B, A]` or `[B + M, A]`."""
    value: Tensor
    """`[B]` or `[B + M]` returns."""
    steps: tuple[Tensor, Outcome] | None
    """`[M, L]` real latent states of the target network, and the outcomes of their actions."""
    one_step: Tensor | None
    """`[2, P]` real one-step returns, and the model's predictions of them."""


class Ends(NamedTuple):
    """Real states that returns bootstrap from."""

    latent: Tensor
    """`[n, L]`."""
    legal: Tensor | None
    """`[n, A]` masks, all False if unknown; None if the batch has none."""


class Predictions(NamedTuple):
    """The outputs of the network."""

    latents: Tensor
    """`[1, B, L]`."""
    values: Tensor
    """`[E, B]` or `[E, B + M]` standardized action values."""
    policy_loss: Tensor
    model: Difference | None


class ActionValueObjective(Objective[Predictions]):
    """Trains the critics, the policy and the model, and updates the running statistics."""

    requires = frozenset({NEXT_OBSERVATION, TARGET_NETWORK, AVERAGED_TARGET})
    network: ActionValueNetwork

    def __init__(self, context: Context, auxiliary: Mapping[str, AuxiliaryLoss]) -> None:
        super().__init__(context, auxiliary)
        if auxiliary:
            raise ValueError(
                f"network.action_values=true cannot train the losses {', '.join(auxiliary)}, which "
                "need an unrolled model; remove them, or set network.action_values=false"
            )
        assert isinstance(context.target, ActionValueNetwork)
        self._target, network, config = context.target, self.network, self.config
        self._iteration = make_policy_iteration(network.critic, self._target.critic, config)
        self._imagines = config.imagination_weight > 0.0
        self._sizes = [*network.latent_shape, network.critic.action_size]
        self._modelled = slice(None, None, 1 if network.embedding is None else EMBEDDED_STRIDE)
        """Subsets of a batch are strided, because stratified sampling orders it by age."""
        if self._imagines:
            shape = len(range(config.batch_size)[self._modelled]), sum(self._sizes)
            self.state["rollouts"] = torch.zeros(shape, device=network.device)
        steps = torch.arange(config.num_unroll_steps + 1, device=network.device)
        self._discounts = context.discount**steps
        self._targets: Targets
        self._is_full_step = True
        """Whether this step also updates the model and the running statistics."""
        self._interval = 1
        """Steps from one such step to the next, which scale the rates of the statistics."""

    def weights(self) -> dict[str, float]:
        """Returns the weight of each term."""
        config = self.config
        return {
            "value": config.value_loss_weight,
            "policy": config.policy_loss_weight,
            "reward": config.reward_loss_weight,
            "transition": 1.0,
        }

    def weight_buffers(self) -> list[Tensor]:
        """The critics' output layer is rescaled whenever `value_scale` changes."""
        return [self.network.value_scale]

    def draw(self, inputs: Inputs, rng: torch.Generator) -> dict[str, Tensor]:
        """Samples the noise of the actions, and the numbers that end rollouts."""
        # Reading the trust would wait for a GPU, where the interval is 1.
        is_needed = self.config.imagination_interval > 1
        trust = float(self.network.model_trust()) if is_needed else 0.0
        self._interval = model_interval(self.config, trust)
        self._is_full_step = self.context.progress()[0] % self._interval == 0
        count = len(inputs.weight[self._modelled]) * self._is_full_step
        return draw_numbers(rng, len(inputs.weight), count, self._sizes[1])

    @torch.no_grad()
    def prepare(self, inputs: Inputs) -> Inputs:
        """Computes the targets with the target network, and updates the running statistics."""
        network, size = self.network, len(inputs.weight)
        inputs = inputs._replace(reward=network.to_unit(inputs.reward))
        reward, discount, index = self._n_step(inputs)
        assert inputs.next_observation is not None
        observation, legal = inputs.next_observation.index_select(0, index), None
        if inputs.legal is not None and inputs.next_legal is not None:
            legal = inputs.next_legal.flatten(0, 1).index_select(0, index)
        if not self._is_full_step:
            last = self._encoded(self._target.encoder(observation), legal)
            self._targets = self._without_model(inputs, reward, discount, Ends(last, legal))
            return inputs
        interval, rows = self._interval, self._modelled
        has_outcomes = (inputs.reward[0] != inputs.reward[0, 0]) | (inputs.observation_mask[0] == 0)
        num_differing = interval * has_outcomes.any()
        network.num_updates.add_(torch.stack([torch.ones_like(num_differing), num_differing]))
        first_rate = 1.0 / network.num_updates[0]
        rate = first_rate.clamp(min=min(interval * INPUT_RATE, 1.0))
        observations = [inputs.observation[rows], inputs.next_observation[:size][rows], observation]
        count = len(observations[0])
        features = self._target.encoder(torch.cat(observations))
        if network.features is not None:
            network.features.update(features[:count], rate)
        masks = following_legal = None
        if inputs.legal is not None and inputs.next_legal is not None and legal is not None:
            following_legal = inputs.next_legal[0, rows]
            if network.masks is not None:
                network.masks.update(inputs.legal, rate)
                masks = torch.cat([inputs.legal[rows] > 0.0, following_legal, legal])
        latent, following, last = self._encoded(features, masks).split([count, count, size])
        if self._imagines:
            real = Outcome(following, inputs.reward[0, rows], inputs.observation_mask[0, rows])
            network.changes.update(change_to(latent, real), rate)
            self._targets = self._with_imagined(
                inputs,
                latent,
                network.critic.encode(inputs.action[0], latent),
                Ends(following, following_legal),
                (reward, discount, Ends(last, legal)),
                real,
            )
        else:
            self._targets = self._without_model(inputs, reward, discount, Ends(last, legal))
        rate = first_rate.clamp(min=min(interval * RETURN_RATE, 1.0))
        network.returns.update(self._targets.value[:size, None], rate)
        return inputs

    def _encoded(self, features: Tensor, legal: Tensor | None) -> Tensor:
        """Returns the target network's latent states, with the newest running statistics."""
        network = self.network
        return network.with_mask(self._target.embedded(network.standardized(features)), legal)

    def _without_model(
        self, inputs: Inputs, reward: Tensor, discount: Tensor, last: Ends
    ) -> Targets:
        """Returns the targets of the real steps only."""
        noise = inputs.draws["noise"][:2, : len(reward)]
        value = self._iteration.evaluate(last.latent, last.legal, noise).value
        action = self.network.critic.encode(inputs.action[0], last.latent)
        return Targets(None, action, self._return(reward, discount, last.latent, value), None, None)

    def _n_step(self, inputs: Inputs) -> tuple[Tensor, Tensor, Tensor]:
        """Returns the rewards and discounts `[B]` of the returns, and where they end.

        The ends are indices of `inputs.next_observation`.
        """
        size = len(inputs.weight)
        is_included = F.pad(self._follows_policy(inputs).cumprod(0), (0, 0, 1, 0), value=1.0)
        reward = (self._discounts[None, :-1] @ (inputs.reward * is_included))[0]
        length = is_included.sum(0).long()
        last = (length - 1) * size + torch.arange(size, device=length.device)
        return reward, self._discounts[length] * inputs.observation_mask.take(last), last

    def _follows_policy(self, inputs: Inputs) -> Tensor:
        """Returns `[K - 1, B]`: 0 for the steps after the first that a return must not include.

        A step has no policy target if its action was random or the episode has ended.
        `learner.greedy_returns` also excludes the mistakes of earlier policies, which would keep
        the value of a rarely tried first action too low.
        """
        follows = inputs.policy_mask[1:-1]
        iteration = self._iteration
        if not (self.config.greedy_returns and isinstance(iteration, QLearning) and len(follows)):
            return follows

        assert inputs.next_observation is not None
        features = self._target.encoder(inputs.next_observation[: follows.numel()])
        legal = None if inputs.next_legal is None else inputs.next_legal[:-1].flatten(0, 1)
        latent = self._encoded(features, legal)
        action = self.network.critic.encode(inputs.action[1:].flatten(0, 1), latent)
        return follows * iteration.is_greedy(latent, action, legal).view_as(follows)

    def _return(self, reward: Tensor, discount: Tensor, latent: Tensor, value: Tensor) -> Tensor:
        """Returns `reward + discount * value`, with a bonus for bootstrapping from unusual states.

        The bonus is proportional to the spread of the returns, so it guides the agent only as long
        as the rewards do not. Learned latent states get none, since they all have the same norm.
        """
        network, value = self.network, self._target.unscaled(value)
        if self.config.novelty_bonus > 0.0 and network.embedding is None:
            decay = (network.num_updates[1] / -NOVELTY_BATCHES).exp()
            novelty = latent[:, : network.num_observed].square().mean(1).log1p() - TYPICAL_NOVELTY
            # In proportion to the steps taken, whose discount also includes any chance of ending.
            span = (1.0 - discount).clamp(
                max=1.0 - self.context.discount**self.config.num_unroll_steps
            )
            scale = decay * network.value_scale[1]
            value = value.addcmul(novelty * span, scale, value=self.config.novelty_bonus)
        return torch.addcmul(reward, discount, value)

    def _with_imagined(
        self,
        inputs: Inputs,
        latent: Tensor,
        action: Tensor,
        following: Ends,
        n_step: tuple[Tensor, Tensor, Ends],
        outcome: Outcome,
    ) -> Targets:
        """Advances the rollouts by one step, and returns the targets of real and imagined steps.

        The model also predicts `P` real transitions, in the same calls.
        """
        (reward, discount, last), gamma = n_step, self.context.discount
        size, modelled = len(last.latent), len(latent)
        rollouts, count = self.state["rollouts"][:modelled], len(probes(latent))
        played, paid, went_on = (
            probes(each[self._modelled])
            for each in (action, inputs.reward[0], inputs.observation_mask[0])
        )
        start, move = rollouts.clone().split(self._sizes, 1)
        reached, gained, continues = self._target.imagine(
            torch.cat([start, probes(latent)]), torch.cat([move, played])
        )
        ends, legal = torch.cat([last.latent, reached, probes(following.latent)]), None
        if last.legal is not None and following.legal is not None:
            unknown = last.legal.new_zeros(len(reached), last.legal.shape[1])
            legal = torch.cat([last.legal, unknown, probes(following.legal)])
        noise = inputs.draws["noise"][:2]
        # A probe and its prediction share their noise, so that it is not taken for model error.
        noise = torch.cat([noise, *[noise[:, :count]] * 2], 1)
        evaluation = self._iteration.evaluate(ends, legal, noise)
        returns = self._return(
            torch.cat([reward, gained, paid]),
            torch.cat([discount, gamma * continues, gamma * went_on]),
            ends,
            evaluation.value,
        )
        steps = torch.cat([ends, evaluation.action], 1)
        real, imagined = steps[:size][self._modelled], steps[size : size + modelled]
        goes_on = inputs.draws["end"] < continues[:modelled]
        rollouts.copy_(torch.where(goes_on[:, None], imagined, real).nan_to_num_(0.0))
        value, one_step = returns.split([size + modelled, 2 * count])
        # No real step corrects the values of states that exist only in the model. Without a limit,
        # rewards that it imagines there can inflate all values.
        value = value.clamp(max=value[:size].max())
        return Targets(
            start, torch.cat([action, move]), value, (latent, outcome), one_step.view(2, count)
        )

    def unroll(self, inputs: Inputs) -> Predictions:
        """Runs the critics and the policy on all steps, and the model on the real ones."""
        network, targets, model = self.network, self._targets, None
        legal = None if network.masks is None or inputs.legal is None else inputs.legal > 0.0
        states = latent = network.represent(inputs.observation, legal)
        if targets.imagined is not None:
            states = torch.cat([latent, targets.imagined])
            # The model's losses also shape a learned latent state, as in MR.Q.
            start = latent.detach() if network.embedding is None else latent[self._modelled]
            model = network.transition(start, None, targets.action[: len(latent)][self._modelled])
        noise = inputs.draws["noise"][2:, : len(states)]
        values, policy_loss = self._iteration.improve(states, targets.action, inputs.legal, noise)
        return Predictions(latent[None], values, policy_loss, model)

    def terms(self, unrolled: Predictions, inputs: Inputs, scale: Tensor) -> dict[str, Part]:
        """Returns the losses of the critics, the policy and the model."""
        network, targets, weight = self.network, self._targets, inputs.weight
        mean, std = network.value_scale.unbind()
        error = self._value_loss(unrolled.values - (targets.value - mean) / std).mean(0)
        parts = {"policy": _part(unrolled.policy_loss)}
        if unrolled.model is None:
            return parts | {"value": _part(error, weight)}
        assert targets.steps is not None
        importance = weight if self.config.reweights_imagination else torch.ones_like(weight)
        self._measure_model(unrolled.values.detach()[:, : len(weight)], importance)
        continues = inputs.observation_mask[0, self._modelled]
        trust = self.config.imagination_weight * network.model_trust() * importance.mean()
        parts["value"] = _part(error, torch.cat([weight, trust.expand_as(continues)]))
        # The real change is measured between two latent states of the target network.
        before, real = targets.steps
        losses = network.transition.losses(unrolled.model._replace(state=before), real)
        return parts | {name: _part(each) for name, each in losses.items()}

    def _value_loss(self, error: Tensor) -> Tensor:
        """Returns the squared error, continued linearly above `learner.huber_threshold`."""
        threshold = self.config.huber_threshold
        if threshold is None:
            return error.square()
        return 2.0 * F.huber_loss(error, torch.zeros_like(error), reduction="none", delta=threshold)

    @torch.no_grad()
    def _measure_model(self, values: Tensor, importance: Tensor) -> None:
        """Updates the errors with which the model and the critics predict one-step returns."""
        assert self._targets.one_step is not None
        network, (predicted, real) = self.network, self._targets.one_step
        critics = network.unscaled(probes(values.mean(0)[self._modelled]))
        errors = ((torch.stack([predicted, critics]) - real) / network.value_scale[1]).square()
        rate = min(self._interval * ERROR_RATE, 1.0)
        relative = probes(importance[self._modelled]) / importance.mean()
        network.errors.lerp_((errors.clamp(max=LARGEST_ERROR) * relative).mean(1), rate)

    def finish_step(self) -> None:
        """Standardizes the critics' outputs by the updated moments of the returns."""
        if self._is_full_step:
            self.network.rescale_values()

    def priorities(self, loss: Loss, inputs: Inputs) -> Tensor:
        """Returns the absolute temporal-difference errors `[B]`."""
        value, target = self._real_values(loss)
        return (value - target).abs()

    def _real_values(self, loss: Loss) -> tuple[Tensor, Tensor]:
        size = loss.unrolled.latents.shape[1]
        value = self.network.unscaled(loss.unrolled.values[:, :size].mean(0))
        return self.network.from_unit(value), self.network.from_unit(self._targets.value[:size])

    def metrics(self, loss: Loss, inputs: Inputs) -> dict[str, Tensor]:
        """Returns the losses, the accuracy of the values and of the model, and the entropy."""
        network, (value, target) = self.network, self._real_values(loss)
        legal = None if inputs.legal is None else inputs.legal > 0.0
        policy = network.critic.predict(loss.unrolled.latents[0], legal)[0]
        if legal is not None:
            policy = policy.masked_fill(~legal, -1e9)
        metrics = {f"{name}_loss": part.each.mean() for name, part in loss.parts.items()}
        if loss.unrolled.model is not None:
            reward = network.transition.outcome(loss.unrolled.model).reward
            assert reward is not None
            error = (reward - inputs.reward[0, self._modelled]).abs().mean()
            metrics["reward_error"] = network.from_unit(error)
        return metrics | {
            **value_metrics(value, target),
            "policy_entropy": entropy(network.spec.actions, policy).mean(),
            "model_trust": network.model_trust(),
        }

    def unused_parameters(self, inputs: Inputs) -> set[str]:
        """Without imagination, the model is not trained."""
        names = (f"dynamics.{name}" for name, _ in self.network.dynamics.named_parameters())
        is_trained = self._imagines and self._is_full_step
        return super().unused_parameters(inputs) | (set() if is_trained else set(names))


def model_interval(config: LearnerConfig, trust: float) -> int:
    """Returns the steps from one that updates the model and the statistics to the next."""
    return 1 if trust > TRUSTED else config.imagination_interval


def draw_numbers(
    rng: torch.Generator, size: int, count: int, action_size: int
) -> dict[str, Tensor]:
    """Samples the random numbers for `size` real and `count` imagined steps."""
    numbers = {"noise": torch.randn(3, size + count, action_size, generator=rng)}
    if count:
        numbers["end"] = torch.rand(count, generator=rng) / (1.0 - 1.0 / ROLLOUT_LENGTH)
    return numbers


def probes[Steps: (Tensor, npt.NDArray[Any])](modelled: Steps) -> Steps:
    """Returns `P` evenly spaced entries of `[M, ...]`."""
    return modelled[:: max(len(modelled) // NUM_PROBES, 1)]


def _part(losses: Tensor, weight: Tensor | None = None) -> Part:
    """Returns the weighted mean of `losses` as a term."""
    each = losses.detach()
    if weight is None:
        return Part(losses.mean(), each, torch.ones_like(each))
    return Part(losses @ (weight / weight.sum()), each, weight)
