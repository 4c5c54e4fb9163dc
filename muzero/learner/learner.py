"""The training step: from a batch to updated weights and new replay priorities.

`Learner.step` is the one path for the whole update, and its parts follow it in order:

1. `_inputs` validates the batch, bootstraps its value targets and moves it to the device.
2. `_compute_gradients` runs `_backward` (augmentation, the unroll and losses of `loss.py`, the
backward pass and any all-reduce), and reads the metrics and priorities.
3. `_update` clips the gradients, steps the optimizer, and updates the weight average and the target
network.

The fused CPU kernels (`muzero.accel`) and `torch.compile` only replace how the forward and backward
passes are computed. `Learner.submit` is the same step for a GPU, where `device_step.py` takes the
place of `_update`.
"""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from functools import cache, partial
from typing import Any

import torch
from torch import Tensor

from muzero.accel.out_of_memory import LEARNER_ADVICE, explain_out_of_memory
from muzero.accel.training.apply import TrainingKernels
from muzero.config.checks.single import field_problems
from muzero.config.learner import LearnerConfig
from muzero.learner.action_gradient import action_gradient_loss
from muzero.learner.afterstates import afterstate_targets
from muzero.learner.augment import make_augmentation
from muzero.learner.auxiliary import check_auxiliary_losses
from muzero.learner.averaging import WeightAverage
from muzero.learner.batch_loss import BatchLoss
from muzero.learner.contrast import make_contrast
from muzero.learner.device_step import DeviceStep, can_capture
from muzero.learner.diagnostics import (
    ClampWarning,
    LearnerReport,
    TrainingDiverged,
    divergence_report,
    loss_metrics,
    pack_results,
    read_results,
)
from muzero.learner.gradient_check import check_gradients
from muzero.learner.importance import ImportanceSchedule
from muzero.learner.inputs import Inputs, check_targets, to_inputs
from muzero.learner.loss import Loss, compute_loss, loss_weights
from muzero.learner.memory import keep_freed_memory
from muzero.learner.optimizer import (
    laid_out_as,
    make_optimizer,
    optimizer_tensors,
    restore_optimizer,
)
from muzero.learner.pace import Pace
from muzero.learner.replication import Alone, Synchronization
from muzero.learner.schedule import learning_rate
from muzero.learner.target import TargetNetwork
from muzero.learner.transfer import FrameMirror, make_mirror, to_device, to_host
from muzero.network.base import MuZeroNetwork
from muzero.network.chance.base import StochasticNetwork
from muzero.network.frames.board_model import BoardModel
from muzero.network.step_norm import shared_statistics
from muzero.replay.batch import Batch
from muzero.replay.storage import Storage


class Learner:
    """Trains a network. On a CPU, the same weights and batches give bit-identical results.

    A step with a NaN or infinite loss or gradient is skipped and counted, leaving the weights,
    BatchNorm statistics and optimizer unchanged. `max_nonfinite_steps` such steps in a row raise
    `TrainingDiverged`.

    Example:
        >>> learner = Learner(network, config, device="cpu")
        >>> report = learner.step(replay.sample(config.batch_size))

    Args:
        network: The network, which is moved to `device` and trained in place.
        uses_target_network: Whether to keep a target network, updated every
            `target_network_interval` steps. It evaluates the `bootstrap_observation` of a batch.
        averages_target: Whether the target network copies the averaged weights, if there are any.
        metrics_interval: Number of steps between computations of all metrics, which cost about a
            tenth of a small step.
        minutes: Training time, which replaces `num_steps` if given.
        importance: Anneals the importance weights over the run. None leaves them unchanged.
        discount: Discount factor of the Q-values that `action_gradient_weight` differentiates.

    Raises:
        ValueError: If settings are out of range or do not fit the network.
    """

    @explain_out_of_memory(LEARNER_ADVICE)
    def __init__(
        self,
        network: MuZeroNetwork,
        config: LearnerConfig,
        device: torch.device | str = "cpu",
        *,
        uses_target_network: bool = False,
        averages_target: bool = False,
        metrics_interval: int = 10,
        minutes: float | None = None,
        importance: ImportanceSchedule | None = None,
        discount: float = 1.0,
    ) -> None:
        if problems := list(field_problems(config, "learner.")):
            raise ValueError("\n".join(problems))
        follows_gradient = config.action_gradient_weight > 0.0
        if follows_gradient and not network.spec.actions.num_coordinates:
            raise ValueError(
                f"learner.action_gradient_weight={config.action_gradient_weight:g} needs "
                "continuous actions; set learner.action_gradient_weight=0"
            )
        self.config, self._discount = config, discount
        # The runtime resolves None from the hardware before it builds the learner.
        self._bfloat16 = bool(config.bfloat16)
        self.device = torch.device(device)
        keep_freed_memory()
        self.network = network.to(self.device).train()
        if len(network.latent_shape) == 3:
            # Channels-last convolutions are a sixth faster on a CPU, and bfloat16 on CUDA needs
            # that format.
            self.network.to(memory_format=torch.channels_last)  # type: ignore[call-overload]
        self._pace, self._has_time_limit = Pace(config.num_steps, minutes), minutes is not None
        self.num_steps_done = 0
        self.num_steps_skipped = 0
        self._num_skipped_in_a_row = 0
        # Training on afterstates leaves the dynamics unused.
        self._must_check_gradients = not network.spec.shows_afterstates
        self._metrics_interval = metrics_interval
        self._optimizer = make_optimizer(self.network, config)
        self._parameters = list(self.network.parameters())
        kept = self.network.state_dict().keys()
        self._buffers = [buffer for name, buffer in self.network.named_buffers() if name in kept]
        self.statistics = [buffer for buffer in self._buffers if buffer.is_floating_point()]
        """Running means and variances of the network's BatchNorm layers."""
        self.shared = [p.detach() for p in self._parameters] + self.statistics
        """The tensors that data-parallel replicas may average. They are not copies."""
        self._weights = loss_weights(config)
        check_auxiliary_losses(network, config, reserved=self._weights)
        self._compute_loss = torch.compile(compute_loss) if config.compile else compute_loss
        self._importance = importance
        self._augment = make_augmentation(self.network, config)
        self._clamp_warning = ClampWarning(self.network)
        self._average: WeightAverage | None = None
        if config.average_decay > 0:
            self._average = WeightAverage(self.network, config.average_decay)
        self.target: TargetNetwork | None = None
        """The target network, or None if there is none."""
        if uses_target_network or follows_gradient:
            average = self._average if averages_target else None
            self.target = TargetNetwork(
                self.network, config.target_network_interval, average, bfloat16=self._bfloat16
            )
        contrast = make_contrast(self.network, config, self._average, self._augment)
        # Not registered in the network, whose state dict must not hold the momentum encoder.
        self._extra_losses = {} if contrast is None else {"contrastive": contrast}
        losses = (*network.auxiliary_losses.values(), *self._extra_losses.values())
        self._batch_losses = [loss for loss in losses if isinstance(loss, BatchLoss)]
        self._kernels: Callable[[], AbstractContextManager[None]] = nullcontext
        if config.backend == "auto" and self.device.type == "cpu" and not config.compile:
            targets = [] if self.target is None else [self.target.network]
            self._kernels = TrainingKernels(self.network, *targets).applied
        self.synchronization: Synchronization = Alone()
        """How this learner exchanges gradients or weights with its replicas."""
        self._mirror: FrameMirror | None = None
        self._device_step: DeviceStep | None = None
        self._pending: Callable[[], LearnerReport] | None = None

    @property
    def is_asynchronous(self) -> bool:
        """Whether steps should go through `submit` instead of `step`."""
        return self.config.cuda_graph is not False and self.device.type == "cuda"

    @explain_out_of_memory(LEARNER_ADVICE)
    def read_frames_from(self, storage: Storage) -> None:
        """Makes the batches of `storage` carry frame indices, which this learner then stacks.

        Each batch must be used before the next insertion. On a GPU, the frames are kept there
        according to `learner.frames_on_device`.
        """
        storage.frame_format = "indexed"
        self._mirror = make_mirror(storage, self.device, self.config.frames_on_device)

    @property
    def last_step(self) -> int:
        """The current estimate of the learner step at which training ends."""
        return self._pace.last_step(self.num_steps_done)

    @explain_out_of_memory(LEARNER_ADVICE)
    def prepare(self, batch: Batch) -> Inputs | None:
        """Moves a batch to the device ahead of `step`. Can be called from any thread.

        Returns:
            The inputs, or None if there is a target network, which only `step` may use.

        Raises:
            ValueError: If a target is NaN or infinite, or the batch lacks data that the loss needs.
        """
        return self._inputs(batch) if self.target is None else None

    @explain_out_of_memory(LEARNER_ADVICE)
    def step(self, batch: Batch, inputs: Inputs | None = None) -> LearnerReport:
        """Trains on one batch.

        Args:
            inputs: The result of `prepare(batch)`, if it was called.

        Raises:
            ValueError: If a target is NaN or infinite, or the batch lacks data that the loss needs.
            TrainingDiverged: If `max_nonfinite_steps` consecutive steps had to be skipped.
        """
        self._finish_pending()
        rate = learning_rate(self.config, self.num_steps_done, self.last_step)
        report, explain = self._compute_gradients(batch, inputs)
        return self._update(rate, report, explain)

    def _inputs(self, batch: Batch) -> Inputs:
        """Validates a batch, bootstraps its value targets if needed, and moves it to the device."""
        check_targets(batch)
        needs_next = isinstance(self.network, StochasticNetwork | BoardModel)
        with_next = self.config.uses_next_observation or needs_next
        return to_inputs(
            batch, self.target, self.device, with_next_observation=with_next, mirror=self._mirror
        )

    def _begin_step(
        self, batch: Batch, inputs: Inputs | None
    ) -> tuple[Inputs, dict[str, Tensor], dict[str, float]]:
        """Does the work that depends on the step number.

        Returns:
            The inputs with annealed importance weights, the step's random numbers on the device,
                and the metrics that the host already knows.
        """
        if inputs is None:
            inputs = self._inputs(batch)
        step, metrics = self.num_steps_done, {}
        if self._importance is not None:
            exponent = self._importance.exponent(step, self.last_step)
            inputs = inputs._replace(weight=self._importance.reweigh(inputs.weight, exponent))
            metrics["importance_exponent"] = exponent
        # The step is the seed, which keeps resumed runs identical.
        draws = {} if self._augment is None else self._augment.draw(inputs, step)
        if self.config.action_gradient_weight > 0.0:
            shape = len(inputs.weight), self.network.spec.actions.num_coordinates
            draws["action"] = torch.randn(shape, generator=torch.Generator().manual_seed(step))
        for batch_loss in self._batch_losses:
            with torch.no_grad(), self._kernels(), self._autocast():
                batch_loss.begin_step(batch, inputs, step)
        arrays = {name: draw.numpy() for name, draw in draws.items()}
        return inputs, to_device(arrays, self.device), metrics

    def _compute_gradients(
        self, batch: Batch, inputs: Inputs | None
    ) -> tuple[LearnerReport, Callable[[], str]]:
        """Runs the forward and backward passes, and leaves the gradients in the parameters.

        Returns:
            The report, and a function that describes what was not finite if the step is skipped.
        """
        inputs, draws, known = self._begin_step(batch, inputs)
        # The forward pass updates the BatchNorm statistics, which a skipped step has to undo.
        saved_buffers = [buffer.clone() for buffer in self._buffers]
        wants_all = self.num_steps_done % self._metrics_interval == 0
        scalars, results = self._backward(inputs, draws, all_metrics=wants_all)
        report = read_results(list(scalars), results.cpu().numpy())
        report.metrics.update(known)
        if wants_all:
            self._clamp_warning.check(report.metrics)
        if report.skipped:
            for buffer, saved in zip(self._buffers, saved_buffers, strict=True):
                buffer.copy_(saved)
        return report, lambda: divergence_report(self.network, inputs, report.metrics)

    def _backward(
        self, inputs: Inputs, draws: Mapping[str, Tensor], *, all_metrics: bool
    ) -> tuple[dict[str, Tensor], Tensor]:
        """Computes the gradients. Returns the metrics, and `pack_results` of them."""
        if self._average is not None:
            self._average.begin_step()
        with self._kernels():
            inputs, loss = self._forward(inputs, draws)
        loss.total.backward()
        if self._must_check_gradients:
            check_gradients(self.network, self.config)
            self._must_check_gradients = False
        self.synchronization.reduce([loss.total.detach(), *self._gradients(), *self.statistics])
        norm = torch.nn.utils.get_total_norm(self._gradients())
        scalars = {"loss": loss.total.detach(), "gradient_norm": norm}
        if all_metrics:
            scalars |= loss_metrics(self.network, inputs, loss)
        return scalars, pack_results(self.network, inputs, loss, scalars)

    def _forward(self, inputs: Inputs, draws: Mapping[str, Tensor]) -> tuple[Inputs, Loss]:
        """Augments the inputs and computes their loss. Returns both."""
        network = self.network
        if self._augment is not None:
            inputs = self._augment.apply(inputs, draws)
        inputs = inputs._replace(reward=network.reward_targets(inputs.reward))
        if network.spec.shows_afterstates:
            inputs = afterstate_targets(inputs, network)
        with self._autocast(), shared_statistics(network, len(inputs.observation)):
            loss = self._compute_loss(
                network,
                inputs,
                self._weights,
                self._extra_losses,
                self.config.root_loss_weight,
                self.config.value_loss,
            )
        if self.config.action_gradient_weight > 0.0:
            assert loss.policy is not None and self.target is not None
            term = action_gradient_loss(
                loss.policy,
                self.target.network,
                inputs,
                discount=self._discount,
                noise=draws["action"],
            )
            loss = loss._replace(total=loss.total + self.config.action_gradient_weight * term)
        return inputs, loss

    def _autocast(self) -> torch.autocast:
        # Up to torch 2.9, the cache keeps the cast of a weight that was first used under no_grad,
        # and later uses of that weight then get no gradient (pytorch#65766).
        return torch.autocast(
            self.device.type, torch.bfloat16, enabled=self._bfloat16, cache_enabled=False
        )

    def _update(
        self, rate: float, report: LearnerReport, explain: Callable[[], str]
    ) -> LearnerReport:
        """Clips and applies the gradients, then updates the weight average and target network."""
        self.num_steps_done += 1
        report = self._count(self.num_steps_done, rate, report, explain)
        if not report.skipped:
            norm, limit = report.metrics["gradient_norm"], self.config.max_gradient_norm
            if 0.0 < limit < norm:
                torch._foreach_mul_(self._gradients(), limit / norm)
            for group in self._optimizer.param_groups:
                group["lr"] = rate
            self._optimizer.step()
            self.synchronization.mix(self.shared)
            if self._average is not None:
                self._average.update(self.num_steps_done)
        self._optimizer.zero_grad(set_to_none=True)
        if self.target is not None:
            self.target.follow(self.num_steps_done)
        return report

    def _gradients(self) -> list[Tensor]:
        return [p.grad for p in self._parameters if p.grad is not None]

    def _count(
        self, step: int, rate: float, report: LearnerReport, explain: Callable[[], str]
    ) -> LearnerReport:
        """Counts learner step `step` if it was skipped, and returns its completed report."""
        self.num_steps_skipped += report.skipped
        self._num_skipped_in_a_row = self._num_skipped_in_a_row + 1 if report.skipped else 0
        if self._num_skipped_in_a_row >= self.config.max_nonfinite_steps:
            raise TrainingDiverged(
                f"learner step {step}: {self._num_skipped_in_a_row} steps in a row "
                "had a NaN or infinite loss or gradient and were skipped, so the weights are "
                "unchanged by them. Lower learner.learning_rate or learner.max_gradient_norm.\n"
                f"{explain()}"
            )
        progress = {"learning_rate": rate, "skipped_steps": float(self.num_steps_skipped)}
        return LearnerReport(report.metrics | progress, report.priorities, report.skipped)

    @explain_out_of_memory(LEARNER_ADVICE)
    def submit(self, batch: Batch, inputs: Inputs | None = None) -> Callable[[], LearnerReport]:
        """Launches `step` on a GPU, then waits only for the previous step. Not for replicas.

        Returns:
            A function that waits for this step and returns its report.

        Raises:
            ValueError: As `step` does.
            TrainingDiverged: As `step` does, but for the previous step.
        """
        step = self.num_steps_done
        if self._device_step is None:
            self._device_step = self._make_device_step()
        rate = learning_rate(self.config, step, self.last_step)
        inputs, draws, known = self._begin_step(batch, inputs)
        wait = self._device_step.launch(inputs, draws, rate, step + 1)
        self.num_steps_done += 1
        if self.target is not None:
            self.target.follow(self.num_steps_done)

        @cache
        def finish() -> LearnerReport:
            report = wait()
            metrics = report.metrics
            if step % self._metrics_interval == 0:
                self._clamp_warning.check(metrics)
            else:
                metrics = {name: metrics[name] for name in ("loss", "gradient_norm")}
            report = LearnerReport(metrics | known, report.priorities, report.skipped)
            return self._count(
                step + 1, rate, report, lambda: divergence_report(self.network, inputs, metrics)
            )

        self._finish_pending()
        self._pending = finish
        return finish

    def _finish_pending(self) -> None:
        pending, self._pending = self._pending, None
        if pending is not None:
            pending()

    def _make_device_step(self) -> DeviceStep:
        is_captured = can_capture(self.network, self.config, bool(self._batch_losses))
        if is_captured and self.target is not None:
            self.target.use_graph(self.config.batch_size)
        return DeviceStep(
            partial(self._backward, all_metrics=True),
            self._gradients,
            self._optimizer,
            self._buffers,
            self._average,
            max_gradient_norm=self.config.max_gradient_norm,
            device=self.device,
            is_captured=is_captured,
        )

    @explain_out_of_memory(LEARNER_ADVICE)
    def gradients(self, batch: Batch) -> tuple[dict[str, Tensor], LearnerReport]:
        """Computes the gradients for a batch without taking an optimizer step.

        Only the BatchNorm statistics and the weight average are updated.

        Returns:
            The gradients by parameter name and the report, to pass to `apply` on another replica.
        """
        if self._average is not None:
            self._average.update(self.num_steps_done)
        report, _ = self._compute_gradients(batch, None)
        gradients = {
            name: parameter.grad
            for name, parameter in self.network.named_parameters()
            if parameter.grad is not None
        }
        self._optimizer.zero_grad(set_to_none=True)
        return gradients, report

    def apply(self, gradients: Mapping[str, Tensor], report: LearnerReport) -> LearnerReport:
        """Takes a learner step with the result of `gradients` on another replica.

        Raises:
            TrainingDiverged: If `max_nonfinite_steps` consecutive steps had to be skipped.
        """
        rate = learning_rate(self.config, self.num_steps_done, self.last_step)
        if not report.skipped:
            for name, parameter in self.network.named_parameters():
                if name in gradients:
                    parameter.grad = laid_out_as(parameter, gradients[name])
        return self._update(
            rate, report, lambda: "  the last of them was computed by another learner replica"
        )

    def keep_up(self, step: int, last_step: int | None = None) -> None:
        """Advances to the step that other replicas have reached, and adopts any `last_step`."""
        interval = self.config.target_network_interval
        if self.target is not None and step // interval > self.num_steps_done // interval:
            self.target.follow(0)
        self.num_steps_done = step
        if last_step is not None:
            self._pace = Pace(last_step)

    def acting_weights(self) -> dict[str, Tensor]:
        """Returns a CPU copy of the actors' state dict: the average if any, else the latest."""
        return to_host(self.network.state_dict() if self._average is None else self._average.state)

    def state(self) -> tuple[dict[str, Tensor], dict[str, Any]]:
        """Returns the tensors (CPU copies) and JSON metadata that an exact resume needs."""
        self._finish_pending()
        parts: dict[str, Mapping[str, Tensor]] = {
            "network": self.network.state_dict(),
            "optimizer": optimizer_tensors(self._optimizer, self.network),
        }
        if self.target is not None:
            parts["target"] = self.target.network.state_dict()
        if self._average is not None:
            parts["average"] = self._average.state
        tensors = {
            f"{part}/{name}": value
            for part, values in parts.items()
            for name, value in values.items()
        }
        meta = {
            "num_steps_done": self.num_steps_done,
            "num_steps_skipped": self.num_steps_skipped,
            "num_skipped_in_a_row": self._num_skipped_in_a_row,
            "optimizer": self.config.optimizer,
        }
        if self._has_time_limit:
            meta["seconds"] = self._pace.seconds
        return to_host(tensors), meta

    def restore(self, tensors: Mapping[str, Tensor], meta: Mapping[str, Any]) -> None:
        """Restores the result of `state`.

        Raises:
            ValueError: If the settings do not match the saved state.
        """
        if meta["optimizer"] != self.config.optimizer:
            raise ValueError(
                f"learner.optimizer is {self.config.optimizer!r} but the saved state uses "
                f"{meta['optimizer']!r}; resume with the saved optimizer"
            )
        parts: dict[str, dict[str, Tensor]] = {}
        for key, value in tensors.items():
            part, name = key.split("/", 1)
            parts.setdefault(part, {})[name] = value
        # A graph would keep updating the optimizer's previous tensors.
        self._device_step = self._pending = None
        self.network.load_state_dict(parts["network"])
        restore_optimizer(self._optimizer, self.network, parts.get("optimizer", {}))
        # A resumed run may turn these on. They then start from the saved weights.
        if self._average is not None:
            self._average.restore(parts.get("average", parts["network"]))
        if self.target is not None and "target" in parts:
            self.target.network.load_state_dict(parts["target"])
        elif self.target is not None:
            self.target.follow(0)  # copies the average, if it is configured to
        self.num_steps_done = int(meta["num_steps_done"])
        self.num_steps_skipped = int(meta["num_steps_skipped"])
        self._num_skipped_in_a_row = int(meta["num_skipped_in_a_row"])
        self._pace.add_elapsed(float(meta.get("seconds", 0.0)))
