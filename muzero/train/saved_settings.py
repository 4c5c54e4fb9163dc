"""Compares a run's `config.yaml`, which anything may have changed, with its verified checkpoint."""

import logging
import re
from pathlib import Path
from typing import TYPE_CHECKING

from muzero.config.differences import Difference, differences
from muzero.config.downloaded import is_downloaded
from muzero.config.store import CONFIG_FILE, history, is_fixed, load_config, restore_command

if TYPE_CHECKING:
    from muzero.checkpoint import Checkpoint

logger = logging.getLogger(__name__)

_LOCATIONS = ("env.factory", "network.target", "data.paths")
"""Fixed settings that the user edits after moving the code or the files that they name."""


def compare_settings(run_dir: Path, checkpoint: "Checkpoint") -> None:
    """Logs every setting in which `config.yaml` differs from the checkpoint that a run resumes.

    Raises:
        ValueError: One of them cannot change during a run.
    """
    from muzero.runtime.players import follow_checkpoint  # imports torch

    config = load_config(run_dir)
    follow_checkpoint(config, checkpoint, trains=True)  # it may have switched again since
    found = differences(checkpoint.json("config"), config)
    if not found:
        return
    listed = "".join(f"\n  {each}" for each in found)
    report = (
        f"{run_dir / CONFIG_FILE} differs from the checkpoint of learner step {checkpoint.step} "
        f"(checkpoint -> {CONFIG_FILE}):{listed}"
    )
    restore = restore_command(run_dir, checkpoint.path)
    if fixed := [each.name for each in found if not _may_differ(each, run_dir)]:
        raise ValueError(
            f"{report}\n{', '.join(fixed)} cannot change during a run. To train with another "
            "value, start a new run, which init_from= can give this one's weights. To resume, undo "
            f"the change, or restore all of the checkpoint's settings with: {restore}"
        )
    logger.warning(
        "%s\nThe run continues with %s. To restore the checkpoint's settings instead, run: %s",
        report,
        CONFIG_FILE,
        restore,
    )


def _may_differ(difference: Difference, run_dir: Path) -> bool:
    name, old, new = difference
    if not is_fixed(name) or name in _LOCATIONS:
        return True
    if name in ("env.id", "env.name"):  # its module may have moved
        return str(old).rpartition(":")[2] == str(new).rpartition(":")[2]
    if name == "env.interface" and new is None:  # the remedy for a damaged one
        return True
    if name.startswith("data.") and is_downloaded(run_dir):  # its data are ignored
        return True
    # The run itself revises some, and records that in the file.
    recorded = re.compile(rf"from learner step \d+:(.*,)? {re.escape(name)}([:,]|$)")
    return any(map(recorded.match, history(run_dir)))
