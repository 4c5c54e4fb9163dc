"""Every shipped recipe runs."""

from pathlib import Path

import numpy as np
import pytest

from muzero.config.compose import compose
from muzero.config.environments import AtariConfig
from muzero.envs.registry import make_spec
from muzero.replay.storage import Storage
from muzero.runtime.assembly.components import Builder
from muzero.runtime.local import LocalRuntime
from muzero.runtime.players import open_checkpoint
from tests.recipes import RECIPES


@pytest.mark.medium
@pytest.mark.parametrize("experiment", RECIPES)
def test_recipe_updates_its_weights_and_is_evaluated(experiment: str, tmp_path: Path) -> None:
    """Uses the recipe's environment, network, loss and reanalyze settings, at a small size."""
    small = [
        "learner.num_steps=6",
        "learner.batch_size=4",
        "replay.min_size=16",
        "evaluation.interval=0",
        "evaluation.games=1",
        "evaluation.max_episode_steps=3",
        "search.num_simulations=2",
        "selfplay.num_games=2",
        "selfplay.segment_length=8",
        "replay.samples_per_insert=1",
        "reanalyze.batch_size=4",
        "reanalyze.max_target_age=0",
        "learner.target_network_interval=2",  # some recipes reanalyze with the target network
        "runtime.overlap=false",  # overlap does not depend on the recipe
        "logger.progress=none",
        "logger.tensorboard=false",
    ]
    config = compose([f"experiment={experiment}", "debug=smoke", *small], run_dir=str(tmp_path))
    recipe = compose([f"experiment={experiment}"])
    runtime = LocalRuntime(config, tmp_path)
    metrics = runtime.train()
    assert runtime.learner_step == 6 and metrics["evaluation/learner_step"] == 6
    trained = open_checkpoint(tmp_path).tensors("acting")
    assert all(tensor.isfinite().all() for tensor in trained.values())
    initial = Builder.of(config).network().named_parameters()
    changed = [not trained[name].equal(parameter.cpu()) for name, parameter in initial]
    assert sum(changed) > len(changed) / 2
    # The smoke profile makes a recipe small but takes nothing out of it.
    assert (config.reanalyze.fresh_fraction > 0) == (recipe.reanalyze.fresh_fraction > 0)
    assert config.learner.consistency_loss_weight == recipe.learner.consistency_loss_weight
    assert config.targets == recipe.targets and config.network == recipe.network
    if runtime.reanalyze is not None:
        assert runtime.reanalyze.worker.totals.searched > 0


@pytest.mark.parametrize("experiment", RECIPES)
def test_a_recipe_fits_a_machine_of_eight_gigabytes(experiment: str) -> None:
    """Checks the replay buffer, which takes nearly all of a run's memory."""
    config = compose([f"experiment={experiment}"])
    spec = make_spec(config.env)
    storage = Storage(spec, 64)
    frame = int(np.prod(spec.frame_shape)) * spec.frame_dtype.itemsize
    per_position = storage.bytes / 64
    targets = (4 + 1 / 8) * spec.num_actions + 4 * spec.info_size  # policy, legal actions and info
    assert per_position < frame + targets + 64
    assert config.replay.capacity * per_position < 4 * 2**30


@pytest.mark.parametrize(
    ("options", "num_frames"),
    [(["experiment=pong"], 2), (["experiment=boxing"], 4), (["env=atari", "env.game=breakout"], 4)],
)
def test_atari_stacks_frames(options: list[str], num_frames: int) -> None:
    """A single frame does not show velocity."""
    env = compose(options).env
    assert isinstance(env, AtariConfig)
    assert env.num_stacked_frames == num_frames
    assert AtariConfig(game="pong").num_stacked_frames >= 4
