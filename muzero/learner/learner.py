"""The learner: builds the parts of a training step (`step.py`), feeds it, and saves its state.

`Learner.step` runs the step. `submit` is its form for a GPU, where `device/asynchronous.py` applies
the gradients. `gradients`, `apply` and `keep_up` are the pieces that replicas use.
"""

import logging
import weakref
from collections.abc import Callable, Collection, Mapping
from copy import deepcopy
from dataclasses import replace
from functools import cache, partial
from typing import Any

import torch
from torch import Tensor

from muzero.accel.out_of_memory import LEARNER_ADVICE, explain_out_of_memory
from muzero.accel.training.apply import TrainingKernels
from muzero.accel.verification import Results, perturb, report_edited_layer
from muzero.config.checks.single import field_problems
from muzero.config.learner import LearnerConfig
from muzero.learner.augment import make_augmentation
from muzero.learner.averaging import WeightAverage
from muzero.learner.context import (
    AVERAGED_TARGET,
    NEXT_OBSERVATION,
    ORIGINAL_IMAGES,
    TARGET_NETWORK,
    Context,
)
from muzero.learner.device.asynchronous import DeviceStep, can_capture
from muzero.learner.device.memory import keep_freed_memory
from muzero.learner.device.replication import Alone
from muzero.learner.device.transfer import FrameMirror, make_mirror, to_host
from muzero.learner.diagnostics import LearnerReport, divergence_report
from muzero.learner.fused_step import FusedStep, fused_step_for
from muzero.learner.gradient_check import is_builtin
from muzero.learner.importance import ImportanceSchedule
from muzero.learner.inputs import Inputs, check_targets, to_inputs
from muzero.learner.kernel_check import (
    Kernels,
    step_results,
    verify_fused_step,
    verify_layer_kernels,
)
from muzero.learner.losses.registry import make_objective, requirements
from muzero.learner.optimizer import laid_out_as, optimizer_tensors, restore_optimizer
from muzero.learner.pace import Pace
from muzero.learner.schedule import ramp_start
from muzero.learner.step import TrainingStep
from muzero.learner.target import TargetNetwork
from muzero.network.base import MuZeroNetwork
from muzero.replay.batch import Batch
from muzero.replay.storage import Storage

_logger = logging.getLogger(__name__)


class Learner(TrainingStep):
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
        discount: Discount factor, for losses that compute Q-values (`action_gradient_weight`).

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
        if problems := list(map(str, field_problems(config, "learner."))):
            raise ValueError("\n".join(problems))
        if config.bfloat16 and not network.allows_bfloat16:
            _logger.info("learner.bfloat16: it would round this task's states; using float32")
            config = replace(config, bfloat16=False)
        keep_freed_memory()
        network = network.to(device).train()
        if len(network.latent_shape) == 3:
            # Channels-last convolutions are a sixth faster on a CPU, and bfloat16 on CUDA needs
            # that format.
            network.to(memory_format=torch.channels_last)
        requires = requirements(network, config)
        average = WeightAverage(network, config.average_decay) if config.average_decay else None
        target = delayed = None
        if uses_target_network or TARGET_NETWORK in requires:
            # The runtime resolves a bfloat16 of None before it builds the learner.
            target = TargetNetwork(
                network,
                config.target_network_interval,
                average if averages_target or AVERAGED_TARGET in requires else None,
                bfloat16=bool(config.bfloat16),
            )
            delayed = target.network
        augmentation = make_augmentation(
            network.spec.observation_shape, config, is_allowed=ORIGINAL_IMAGES not in requires
        )
        me = weakref.proxy(self)  # a cycle would keep a discarded learner's memory on the GPU
        context = Context(network, config, discount, delayed, average, augmentation)
        super().__init__(
            make_objective(context._replace(progress=lambda: (me.num_steps_done, me.last_step))),
            target,
            Pace(config.num_steps, minutes),
            importance,
            device=torch.device(device),
            metrics_interval=metrics_interval,
        )
        self._has_time_limit = minutes is not None
        self._with_next = NEXT_OBSERVATION in requires
        self._mirror: FrameMirror | None = None
        self._device_step: DeviceStep | None = None
        self._pending: Callable[[], LearnerReport] | None = None
        self._fused: FusedStep | None = fused_step_for(self._objective, self._optimizer)
        self._is_fused_verified = False
        self._unverified: TrainingKernels | None = None
        if config.backend != "torch" and self.device.type == "cpu" and not config.compile:
            if is_builtin(network):
                report_edited_layer(network, "learner", config.backend)
            self._unverified = self._layer_kernels()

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
        if inputs is None and (report := self._step_fused(batch)) is not None:
            return report
        return self._step(batch, self._inputs(batch) if inputs is None else inputs)

    def _layer_kernels(self, kinds: Collection[type] | None = None) -> TrainingKernels:
        targets = [] if self.target is None else [self.target.network]
        return TrainingKernels(self.network, *targets, kinds=kinds)

    def _compute_gradients(
        self, batch: Batch, inputs: Inputs
    ) -> tuple[LearnerReport, Callable[[], str]]:
        """Verifies the kernels of the layers on the first batch, and uses them from then on."""
        if (kernels := self._unverified) is not None:
            trial = partial(self._trial_step, batch)
            if verify_layer_kernels(trial, self.network, kernels.kinds, self.config.backend):
                self._kernels = kernels.applied
            self._unverified = None
        return super()._compute_gradients(batch, inputs)

    def _trial_step(self, batch: Batch, kernels: Kernels, network: MuZeroNetwork) -> Results:
        """Takes the first step of another learner, with a copy of `network` and these kernels."""
        trial = Learner(
            deepcopy(network),
            replace(self.config, backend="torch", max_nonfinite_steps=2),
            uses_target_network=self.target is not None,
            discount=self._objective.context.discount,
        )
        trial._warns = trial._must_check_gradients = False
        if trial.target is not None:  # or it would not matter which of the networks is called
            perturb(trial.target.network)
        if kernels.layers is not None:
            trial._kernels = trial._layer_kernels(kernels.layers).applied
        if kernels.is_fused:
            assert self._fused is not None
            trial._fused = type(self._fused)(trial._objective, trial._optimizer)
            trial._is_fused_verified = True

        report = trial.step(batch)
        self._optimizer.zero_grad()  # a copied monkeypatch may still call the original layer
        statistics = dict(trial.network.named_buffers()) | trial._objective.state
        return step_results(report, statistics, optimizer_tensors(trial._optimizer, trial.network))

    def _step_fused(self, batch: Batch) -> LearnerReport | None:
        """Trains with `FusedStep`. Returns None to leave the step to PyTorch.

        That also gets the steps that fail, because it knows how to skip and explain them.
        """
        is_alone = type(self.synchronization) is Alone
        if self._fused is None or not is_alone or not self._fused.accepts(batch):
            return None
        check_targets(batch)
        if not self._is_fused_verified:
            trial = partial(self._trial_step, batch)
            if not verify_fused_step(
                trial, self.network, self._fused.replaces, self.config.backend
            ):
                self._fused = None
                return None
            self._is_fused_verified = True

        step, last_step, weight, known = self.num_steps_done, self.last_step, batch.weight, {}
        if self._importance is not None:
            known["importance_exponent"] = exponent = self._importance.exponent(step, last_step)
            weight = self._importance.reweigh(torch.tensor(weight), exponent).numpy()
        rate = self._learning_rate()
        wants_all = step % self._metrics_interval == 0
        report = self._fused.step(batch, weight, step, rate, all_metrics=wants_all)
        if report is None:
            return None
        report.metrics.update(known)
        self.num_steps_done += 1
        if self._average is not None:
            self._average.update(self.num_steps_done)
        if self.target is not None:
            self.target.follow(self.num_steps_done)
        return self._count(self.num_steps_done, rate, report, str)

    def _inputs(self, batch: Batch) -> Inputs:
        """Validates a batch, bootstraps its value targets if needed, and moves it to the device."""
        check_targets(batch)
        return to_inputs(
            batch,
            self.target,
            self.device,
            with_next_observation=self._with_next,
            mirror=self._mirror,
            num_unrolled=self._objective.num_unrolled(len(batch.slot)),
        )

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
        rate = self._learning_rate()
        inputs, known = self._begin_step(batch, self._inputs(batch) if inputs is None else inputs)
        wait = self._device_step.launch(inputs, rate, step + 1)
        self.num_steps_done += 1
        if self.target is not None:
            self.target.follow(self.num_steps_done)

        @cache
        def finish() -> LearnerReport:
            report = wait()
            metrics = report.metrics
            if step % self._metrics_interval == 0:
                self._objective.warn(metrics)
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
        is_captured = can_capture(self.network, self.config, self._objective.reads_batches)
        if is_captured and self.target is not None:
            self.target.use_graph(self.config.batch_size)
        return DeviceStep(
            partial(self._backward, all_metrics=True),
            self._objective.finish_step,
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
        report, _ = self._compute_gradients(batch, self._inputs(batch))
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
        rate = self._learning_rate()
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
            "objective": self._objective.state,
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
            "ramp": ramp_start(self.config, self.num_steps_done, self.last_step, self._ramp),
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
        self._fused = fused_step_for(self._objective, self._optimizer)
        for name, saved in parts.get("objective", {}).items():
            # Another batch size or other losses start this state again.
            if (own := self._objective.state.get(name)) is not None and own.shape == saved.shape:
                own.copy_(saved)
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
        self._ramp = meta.get("ramp")
        self._pace.add_elapsed(float(meta.get("seconds", 0.0)))
