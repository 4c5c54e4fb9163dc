"""The losses of action values, their gradients and the optimizer step, on arrays.

Shapes: `B` batch size, `E` ensemble size, `L` latent size.
"""

import math
from functools import cache, partial
from typing import Any, NamedTuple, TypeGuard

import numpy as np
import torch

from muzero.accel.training.kernels import Array
from muzero.algorithms.action_values.fused.policy_iteration import (
    cross_entropy,
    make_policy_iteration,
)
from muzero.algorithms.action_values.fused.targets import TargetMaker, Targets
from muzero.algorithms.action_values.kernels.adamw import FusedAdamW, squared_norm
from muzero.algorithms.action_values.kernels.critics import mean, sigmoid
from muzero.algorithms.action_values.kernels.network import FusedActionValues, has_fused_form, lerp
from muzero.algorithms.action_values.loss import (
    ERROR_RATE,
    LARGEST_ERROR,
    ActionValueObjective,
    draw_numbers,
    model_interval,
    probes,
)
from muzero.algorithms.action_values.network import ActionValueNetwork
from muzero.algorithms.action_values.transition import END_WEIGHT
from muzero.learner.diagnostics import LearnerReport
from muzero.learner.fused_step import FusedStep
from muzero.learner.losses.value_metrics import value_metrics
from muzero.learner.objective import Objective
from muzero.learner.step import generator_of
from muzero.network.encoders.observation import ObservationEncoder
from muzero.network.row_actions import entropy
from muzero.replay.batch import Batch

MAX_SHARED_WORK = 2**26
"""Batch size times parameters, above which PyTorch on several threads is used instead."""


def can_fuse(objective: Objective[Any]) -> TypeGuard[ActionValueObjective]:
    """Returns whether `ActionValueStep` supports a learner's network and settings."""
    network, config = objective.network, objective.config
    if type(objective) is not ActionValueObjective or not has_fused_form(network):
        return False
    is_small = config.batch_size * network.num_parameters() <= MAX_SHARED_WORK
    return (
        config.backend != "torch"
        and config.optimizer == "adamw"
        and not (config.compile or config.bfloat16 or objective.context.augmentation)
        and (is_small or torch.get_num_threads() == 1)
        and network.embedding is None
        and type(network.encoder) is ObservationEncoder
        and not network.encoder.state_dict()
        and all(
            p.requires_grad and p.is_cpu and p.dtype == torch.float32 for p in network.parameters()
        )
    )


class _Gradients(NamedTuple):
    """The result of the forward and backward passes."""

    critic: list[Array]
    model: list[Array]
    """Empty in a step without the model."""
    metrics: dict[str, float]
    priorities: Array


class ActionValueStep:
    """Trains the network of `objective`, and keeps the state of `optimizer` up to date."""

    replaces = "ActionValueNetwork or ActionValueObjective"

    def __init__(self, objective: ActionValueObjective, optimizer: torch.optim.Optimizer) -> None:
        module, target = objective.network, objective.context.target
        assert isinstance(target, ActionValueNetwork)
        self._module, self._config, self._weights = module, objective.config, objective.weights()
        self._network, delayed = FusedActionValues(module), FusedActionValues(target)
        self._iteration = make_policy_iteration(self._network, delayed, self._config)
        self._targets = TargetMaker(objective, self._network, delayed, self._iteration)
        # Lazy, because a parameter has an optimizer state only from its first update on.
        self._optimizers = [
            cache(partial(FusedAdamW, optimizer, parameters))
            for parameters in (self._iteration.parameters, self._network.dynamics.parameters)
        ]
        self._state = [x.numpy() for x in (*module.buffers(), *objective.state.values())]

    def accepts(self, batch: Batch) -> bool:
        """Returns whether a batch has the next observations, and any masks that they include."""
        has_masks = self._network.masks is None or batch.next_legal is not None
        return batch.next_observation is not None and has_masks

    def step(
        self, batch: Batch, weight: Array, step: int, rate: float, *, all_metrics: bool
    ) -> LearnerReport | None:
        """Takes learner step `step` with the learning rate `rate`.

        Args:
            weight: `[B]` importance weights.

        Returns:
            The report, or None if the loss or the gradient is not finite. Nothing has changed then.
        """
        interval = model_interval(self._config, self._network.model_trust())
        is_full, saved = step % interval == 0, [array.copy() for array in self._state]
        size, action_size = len(weight), self._network.critic.action_size
        numbers = draw_numbers(generator_of(step), size, size * is_full, action_size)
        draws = {name: each.numpy() for name, each in numbers.items()}
        with np.errstate(all="ignore"):
            targets = self._targets.make(batch, draws, interval if is_full else None)
            noise = draws["noise"][2, : len(targets.value)]
            found = self._gradients(batch, weight, targets, noise, interval, all_metrics)
        norm = math.sqrt(sum(squared_norm(x.reshape(-1)) for x in found.critic + found.model))
        if not (math.isfinite(norm) and math.isfinite(found.metrics["loss"])):
            for array, before in zip(self._state, saved, strict=True):
                array[...] = before
            return None
        limit = self._config.max_gradient_norm
        for optimizer, gradients in zip(self._optimizers, (found.critic, found.model), strict=True):
            if gradients:
                optimizer().step(gradients, limit / norm if 0.0 < limit < norm else 1.0, rate)
        if is_full:
            self._module.rescale_values()
        return LearnerReport(found.metrics | {"gradient_norm": norm}, found.priorities, False)

    def _gradients(
        self,
        batch: Batch,
        weight: Array,
        targets: Targets,
        noise: Array,
        interval: int,
        all_metrics: bool,
    ) -> _Gradients:
        network, size = self._network, len(weight)
        values, policy_loss, backward = self._iteration.improve(
            targets.latent, targets.action, batch.legal, noise
        )
        center, std = network.value_scale.tolist()
        value = network.unscaled(mean(values[:, :size], 0))
        model: list[Array] = []
        losses, metrics = {"policy": policy_loss}, {}
        if targets.one_step is not None:
            predicted, real = targets.one_step
            errors = np.square((np.stack([predicted, probes(value)]) - real) / std)
            importance = weight if self._config.reweights_imagination else np.ones_like(weight)
            relative = probes(importance) / mean(importance)
            errors = mean(np.minimum(errors, LARGEST_ERROR) * relative, 1)
            lerp(network.errors, errors, min(interval * ERROR_RATE, 1.0))
            trust = self._config.imagination_weight * network.model_trust()
            trust *= float(mean(importance))
            weight = np.concatenate([weight, np.full(size, trust, np.float32)])
            model, model_losses, metrics["reward_error"] = self._model_gradients(batch, targets)
            losses |= model_losses
        error = values - (targets.value - center) / std
        threshold = self._config.huber_threshold
        clipped = error if threshold is None else np.clip(error, -threshold, threshold)
        weighted = clipped * (weight / (len(values) * weight.sum()))
        # The Huber loss is `clipped * extent`, which is the squared error below the threshold.
        extent = 2.0 * error - clipped
        losses["value"] = float((weighted * extent).sum())
        critic = backward((2.0 * self._weights["value"]) * weighted, self._weights["policy"])
        total = {"loss": sum(self._weights[name] * loss for name, loss in losses.items())}
        value, target = network.unit * value, network.unit * targets.value[:size]
        if all_metrics:
            losses["value"] = float(mean(clipped * extent))
            total |= metrics | {f"{name}_loss": loss for name, loss in losses.items()}
            total |= self._metrics(batch, targets.latent[:size], value, target)
        return _Gradients(critic, model, total, np.abs(value - target))

    def _model_gradients(
        self, batch: Batch, targets: Targets
    ) -> tuple[list[Array], dict[str, float], float]:
        """Returns the gradients of `LatentTransition.losses`, their means and the reward error."""
        assert targets.change is not None
        network, size, continues = self._network, len(targets.change), batch.observation_mask[:, :1]
        inputs = np.concatenate([targets.latent[:size], targets.action[:size]], 1)
        done = network.dynamics.forward(inputs)
        error, logit = (
            done.outputs[0, :, :-1] - network.changes(targets.change),
            done.outputs[0, :, -1:],
        )
        change, reward = error[:, :-1], error[:, -1:]
        slope = np.minimum(np.maximum(change, -1.0), 1.0) * continues  # of the Huber loss
        transition = mean(slope * (change - 0.5 * slope))
        transition += END_WEIGHT * mean(cross_entropy(logit, continues))
        scale = self._weights["transition"] / size
        parts = (
            slope * (scale / slope.shape[1]),
            reward * (2.0 * self._weights["reward"] / size),
            (sigmoid(logit) - continues) * (END_WEIGHT * scale),
        )
        return (
            network.dynamics.gradients(done, np.concatenate(parts, 1)[None]),
            {"reward": float(mean(reward * reward)), "transition": float(transition)},
            network.unit * float(mean(np.abs(reward)) * network.changes.std()[-1]),
        )

    def _metrics(
        self, batch: Batch, latent: Array, value: Array, target: Array
    ) -> dict[str, float]:
        legal = None if batch.legal is None else batch.legal > 0.0
        policy = self._network.critic.predict(latent, legal)[0]
        if legal is not None:
            policy[~legal] = -1e9
        accuracy = value_metrics(torch.from_numpy(value), torch.from_numpy(target))
        entropies = entropy(self._module.spec.actions, torch.from_numpy(policy))
        return {name: float(metric) for name, metric in accuracy.items()} | {
            "policy_entropy": float(entropies.mean()),
            "model_trust": self._network.model_trust(),
        }


def make_fused_step(
    objective: Objective[Any], optimizer: torch.optim.Optimizer
) -> FusedStep | None:
    """Returns the fused step, or None if it does not support the network or the settings."""
    return ActionValueStep(objective, optimizer) if can_fuse(objective) else None
