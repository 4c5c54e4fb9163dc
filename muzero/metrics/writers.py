"""Metric writers in addition to `metrics.jsonl`. One that fails is disabled; the run continues."""

import importlib.util
import logging
import os
import re
import secrets
import socket
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Protocol

import numpy as np
import numpy.typing as npt

from muzero.config.schema import LoggerConfig
from muzero.host.durable import replace_file
from muzero.host.extras import install_extra
from muzero.metrics.png import encode_png
from muzero.migration.files import unsaved_wandb_id

logger = logging.getLogger(__name__)

_IMAGES = "tensorboard"  # the writer that accepts images
_REPORT = "report"
_WANDB_ID = "wandb_id.txt"


class Writer(Protocol):
    """Receives log records of finite numbers, in order of learner steps."""

    def write(self, row: Mapping[str, float], learner_step: int) -> None:
        """Writes a record."""

    def close(self) -> None:
        """Flushes and closes the writer."""


class TensorBoardWriter:
    """Writes TensorBoard event files directly, without a thread and without loading TensorFlow."""

    def __init__(self, folder: Path, first_step: int):
        from tensorboard.compat.proto import event_pb2, summary_pb2
        from tensorboard.summary.writer.record_writer import RecordWriter

        self._event, self._summary = event_pb2.Event, summary_pb2.Summary
        folder.mkdir(parents=True, exist_ok=True)
        # TensorBoard merges the files of a directory in name order.
        name = f"events.out.tfevents.{time.time_ns() // 1000}.{socket.gethostname()}.{os.getpid()}"
        self._file = (folder / name).open("xb")
        self._records = RecordWriter(self._file)
        self._write(file_version="brain.Event:2")
        if first_step > 0:
            # Makes TensorBoard discard what a killed run wrote after its last checkpoint.
            start = event_pb2.SessionLog(status=event_pb2.SessionLog.START)
            self._write(step=first_step, session_log=start)

    def write(self, row: Mapping[str, float], learner_step: int) -> None:
        """Writes one scalar per name."""
        scalars = [self._summary.Value(tag=name, simple_value=value) for name, value in row.items()]
        self._write(step=learner_step, summary=self._summary(value=scalars))

    def write_image(self, name: str, image: npt.NDArray[np.uint8], learner_step: int) -> None:
        """Writes an image `[H, W, 3]`."""
        height, width, _ = image.shape
        picture = self._summary.Image(
            height=height, width=width, colorspace=3, encoded_image_string=encode_png(image)
        )
        value = self._summary.Value(tag=name, image=picture)
        self._write(step=learner_step, summary=self._summary(value=[value]))

    def close(self) -> None:
        """Closes the event file."""
        self._file.close()

    def _write(self, **fields: object) -> None:
        event = self._event(wall_time=time.time(), **fields)
        self._records.write(event.SerializeToString())
        self._file.flush()


class WandbWriter:
    """Logs metrics and settings to Weights & Biases. A resumed run continues its W&B run."""

    def __init__(self, run_dir: Path, config: LoggerConfig, first_step: int = 0):
        import wandb

        name = re.sub(r"[^A-Za-z0-9_.-]+", "-", "-".join(run_dir.absolute().parts[-2:]))
        self._run = wandb.init(
            project=config.wandb_project,
            mode=config.wandb_mode,
            dir=str(run_dir),
            id=_wandb_id(run_dir, name, is_resumed=first_step > 0),
            name=name,
            resume="allow",
        )
        self._run.config.update(_settings(run_dir), allow_val_change=True)
        self._run.define_metric("*", step_metric="learner_step")

    def write(self, row: Mapping[str, float], learner_step: int) -> None:
        """Logs a row with its learner step as the x-axis.

        W&B ignores rows whose own `step` is not increasing, as after a restart from a checkpoint.
        """
        self._run.log({**row, "learner_step": learner_step})

    def close(self) -> None:
        """Finishes the W&B run."""
        self._run.finish()


def _wandb_id(run_dir: Path, name: str, *, is_resumed: bool) -> str:
    """Returns the run's W&B id, which is random because directory names are reused."""
    file = run_dir / _WANDB_ID
    if is_resumed and file.is_file():
        return file.read_text(encoding="utf-8").strip()
    run_id = (unsaved_wandb_id(run_dir, name) if is_resumed else None) or secrets.token_hex(8)
    replace_file(file, f"{run_id}\n".encode())
    return run_id


def _settings(run_dir: Path) -> dict[str, Any]:
    from muzero.config.store import CONFIG_FILE, load_config, plain_settings  # imports Hydra

    # A runtime that is built directly in Python saves no config.
    return plain_settings(load_config(run_dir)) if (run_dir / CONFIG_FILE).is_file() else {}


class Writers:
    """The report writer and the configured optional writers, opened at the first record."""

    def __init__(self, run_dir: Path, config: LoggerConfig):
        self._run_dir = run_dir
        self._config = config
        self._open: dict[str, Writer] | None = None
        wanted = {"tensorboard": config.tensorboard, "wandb": config.wandb}
        missing = [name for name in wanted if importlib.util.find_spec(name) is None]
        for name in missing:
            if wanted[name]:
                raise ValueError(
                    f"logger.{name}=true, but {name} is not installed: "
                    f"{install_extra(name)}, or set logger.{name}=false"
                )
        if config.wandb_mode not in ("offline", "online"):
            raise ValueError(f"logger.wandb_mode={config.wandb_mode}: use offline or online")
        if config.tensorboard is None:
            wanted["tensorboard"] = "tensorboard" not in missing
        self._wanted = [_REPORT, *(name for name, on in wanted.items() if on)]

    @property
    def shows_images(self) -> bool:
        """Whether the only image writer, TensorBoard's, is enabled and has not failed."""
        return _IMAGES in (self._wanted if self._open is None else self._open)

    def write(self, row: Mapping[str, float], learner_step: int, first_step: int) -> None:
        """Writes a record. `first_step` is the first learner step that this process logs."""
        for name, writer in list(self._opened(first_step).items()):
            try:
                writer.write(row, learner_step)
            except Exception as error:
                self._switch_off(name, error)

    def write_image(
        self, name: str, image: npt.NDArray[np.uint8], learner_step: int, first_step: int
    ) -> None:
        """Writes an image `[H, W, 3]` if TensorBoard is enabled. `first_step` is as in `write`."""
        writer = self._opened(first_step).get(_IMAGES)
        if writer is None:
            return
        assert isinstance(writer, TensorBoardWriter)
        try:
            writer.write_image(name, image, learner_step)
        except Exception as error:
            self._switch_off(_IMAGES, error)

    def close(self) -> None:
        """Closes all writers."""
        for name, writer in list((self._open or {}).items()):
            try:
                writer.close()
            except Exception as error:
                self._switch_off(name, error)
        self._open = {}

    def _opened(self, first_step: int) -> dict[str, Writer]:
        """Returns the writers, opening them on first use."""
        if self._open is None:
            self._open = {}
            for name in self._wanted:
                try:
                    self._open[name] = self._make(name, first_step)
                except Exception as error:
                    self._switch_off(name, error)
        return self._open

    def _make(self, name: str, first_step: int) -> Writer:
        if name == _REPORT:
            from muzero.report.writer import ReportWriter  # imports the environments

            return ReportWriter(self._run_dir)
        if name == "wandb":
            return WandbWriter(self._run_dir, self._config, first_step)
        return TensorBoardWriter(self._run_dir / "tensorboard", first_step)

    def _switch_off(self, name: str, error: Exception) -> None:
        # Third-party code may raise anything, and that must not end a training run.
        logger.warning("%s is switched off, training goes on: %r", name, error)
        if self._open:
            self._open.pop(name, None)
