"""Chooses the size of the board network from the budget and the hardware."""

from muzero.config.schema import Config
from muzero.host.machine import usable_cores
from muzero.train.resolve.command import Command, Settings, block

SHORT_RUN, LONG_RUN = 3.0, 240.0
"""In core minutes. Less gets two residual blocks, and more gets `LARGE`; see docs/results.md."""
LARGE: Settings = {"network.num_channels": 48, "network.num_blocks": 6}
SAMPLES_PER_CORE_MINUTE = 20_000
"""What Connect Four trains on, with its self-play. It converts a number of learner steps."""
CORES_PER_GPU = 16
"""An estimate."""


def board_size(command: Command) -> tuple[Settings, str]:
    """Returns the widths of the board network, and the budget that they suit."""
    widths, budget = block("board_network"), _core_minutes(command)
    if budget < SHORT_RUN:
        widths["network.num_blocks"] = 2
        return widths, f"less than {SHORT_RUN:.0f} core minutes"
    if budget >= LONG_RUN:
        return widths | LARGE, f"at least {LONG_RUN:.0f} core minutes"
    return widths, f"{SHORT_RUN:.0f} to {LONG_RUN:.0f} core minutes"


def _core_minutes(command: Command) -> float:
    from muzero.runtime.assembly.devices import has_gpu  # imports torch, which is slow

    config = command.config
    is_on_gpu = has_gpu(config.runtime.device)
    if config.runtime.minutes is not None:
        return config.runtime.minutes * (CORES_PER_GPU if is_on_gpu else _cores(config))
    learner = command.choose(block("board_training", "board_muon"), "").config.learner
    # Few steps often only try a command out, and the run is then resumed with more.
    minutes = max(learner.num_steps * learner.batch_size / SAMPLES_PER_CORE_MINUTE, SHORT_RUN)
    return minutes * (CORES_PER_GPU if is_on_gpu else 1)


def _cores(config: Config) -> int:
    """Returns the cores that a run keeps busy. Self-play costs about as much as learning."""
    runtime = config.runtime
    learners = runtime.learner_threads * config.learner.replicas
    if runtime.kind == "ray":
        return 2 * learners
    return min(learners + runtime.overlap, usable_cores())
