"""Every setting is read by the code that its section configures."""

import dataclasses
import sys
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import muzero.runtime.assembly.components as build
from mcts import SearchSettings
from muzero.config.compose import compose
from muzero.config.environments import AtariConfig
from muzero.config.graph import GraphConfig
from muzero.config.growth import GrowthConfig
from muzero.config.networks import ResNetConfig
from muzero.config.schema import Config
from muzero.envs.registry import make_env
from muzero.network.base import NetworkSpec
from muzero.network.factory import make_network
from muzero.runtime.local import LocalRuntime

RUNS = [
    (
        "experiment=tictactoe",
        "evaluation.exhaustive=true",
        "learner.schedule=step",
        "gatekeeping.interval=2",
        "gatekeeping.games=2",
        "network.projection_size=8",
    ),
    (
        "experiment=tictactoe",
        "league=past",
        "league.exchange_interval=1",
        "league.min_copy_steps=1",
        "league.verification_fraction=0.65",
        "selfplay.weights_interval=1",
        "replay.samples_per_insert=0.25",  # so that self-play continues during these few steps
    ),
    (
        "experiment=cartpole",
        "search=puct",
        "search.num_sampled_actions=8",
        "reanalyze.fresh_fraction=0.9",
        "targets.search_value_age=1",
        "replay.prioritized=true",
        "learner.average_decay=0.9",
        "logger.progress=plain",
    ),
]
ELSEWHERE = {
    "MLPConfig.size",  # while the config is composed: test_dependent
    "ResNetConfig.size",
    "MLPConfig.check",  # with a subclass: tests/extending
    "ResNetConfig.check",
    "ResNetConfig.pooled_transition",  # tests/network/test_pooled_transition.py
    "ResNetConfig.pooled_legality",  # by the board network: tests/train/test_long_games.py
    "ResNetConfig.plane_sums",  # tests/layouts/test_board_actions.py
    "ResNetConfig.line_size",  # tests/layouts/test_lines.py
    "ResNetConfig.move_head",  # tests/layouts/test_move_head.py
    "LearnerConfig.unroll_fraction",  # tests/learner/test_unroll_fraction.py
    "LearnerConfig.legal_loss_weight",
    "LearnerConfig.decay_transition",
    "ResNetConfig.global_pooling",  # by the board network: tests/train/test_boards.py
    "LearnerConfig.sync",  # with several learners: tests/runtime/replicas
    "LearnerConfig.max_gradient_lag",
    "ReanalyzeConfig.prefetch",  # with a search process: tests/reanalyze/test_prefetch.py
    "ReanalyzeConfig.max_lag",
    "ReanalyzeConfig.horizon",  # on grids: tests/grids
    "ReanalyzeConfig.imagined_per_sample",
    "ReanalyzeConfig.min_trust",
    "ReanalyzeConfig.recent_fraction",
    "ReanalyzeConfig.max_depth",
    "ReanalyzeConfig.temperature",
    "ReanalyzeConfig.imagined_lambda",
    "ReanalyzeConfig.imagined_epsilon",
    "ReanalyzeConfig.imagined_revisit_cost",
    "RuntimeConfig.replica_timeout_seconds",
    "LearnerConfig.max_nonfinite_steps",  # after a non-finite step: test_learner
    "LoggerConfig.wandb_project",  # where wandb is on: test_metrics
    "SearchSettings.chance_value",  # in games with chance: test_chance_games
    "SearchConfig.num_chance_samples",  # with the rules of such a game: test_gym_simulator
    "SearchConfig.max_learned_depth",  # when a run switches: own_games/test_switching
    "LearnerConfig.imagination_interval",  # with action values: test_action_values
    "LearnerConfig.imagination_weight",  # with action values: test_action_values
    "LearnerConfig.end_priority",  # on a grid: tests/planning
    "ReanalyzeConfig.graph_simulations",  # likewise
    "SelfPlayConfig.familiar_count",
    *(f"GraphConfig.{field.name}" for field in dataclasses.fields(GraphConfig)),
    "LearnerConfig.novelty_bonus",
    "LearnerConfig.reweights_imagination",
    "LearnerConfig.clipped_double_q",
    "LearnerConfig.greedy_returns",
    "LearnerConfig.huber_threshold",
    "MLPConfig.embedding_size",
    "MLPConfig.observes_mask",
    "MLPConfig.compatibility",
    "ResNetConfig.compatibility",
    "LearnerConfig.policy_temperature",  # with seats: tests/seats/test_update.py
    "LearnerConfig.afterstate_value_loss_weight",  # by the objective for chance codes
    "LearnerConfig.chance_loss_weight",
    "LearnerConfig.commitment_loss_weight",
    "MLPConfig.downsample",  # by the encoders of images: tests/network
    "MLPConfig.view_radius",
    "DataConfig.komi_tolerance",  # with recorded data: tests/data
    "DataConfig.clip_actions",
    "DataConfig.max_steps",
    "DataConfig.notation",
    "DataConfig.pretrain_steps",
    "DataConfig.skip_invalid",
    "LearnerConfig.ownership_loss_weight",  # with env.ownership: test_ownership
    "RuntimeConfig.cores",  # before the run is made: test_sizes
    "RuntimeConfig.gpus",
    *(f"GrowthConfig.{field.name}" for field in dataclasses.fields(GrowthConfig)),  # likewise
    "EvaluationConfig.allow_unfit",  # before the run is made: migration/test_spellings
    "RuntimeConfig.kind",  # there is one runtime
    "RuntimeConfig.memory_limit_gb",  # before the run is made: test_memory
    "GymConfig.channels",  # for images: envs/gym/test_frames
    "GymConfig.normalize_observations",  # before the run is made: test_normalization
    "AtariConfig.interface",  # by make_spec, for every adapter: test_interface
    "GymConfig.stochastic",  # before the run is made: test_scales
    "GymConfig.max_restarts",  # where an environment fails: envs/gym/test_adapter
    "MLPConfig.kind",  # the section's class says it
    "ResNetConfig.kind",
    "AtariConfig.kind",
    "AtariConfig.name",  # by hydra, for the run folder
}


def fields_of(*schemas: Any) -> set[str]:
    """All settings, as `Section.setting`."""
    return {
        f"{each.__name__}.{field.name}" for each in schemas for field in dataclasses.fields(each)
    }


def watch(section: Any, seen: set[str]) -> None:
    """Records which settings the trainer reads, excluding validation and generic traversals."""
    schema = type(section)
    names = {field.name for field in dataclasses.fields(schema)}

    def reading(self: object, name: str) -> Any:
        if name in names:
            frame = sys._getframe(1)
            while frame.f_locals.get("self") is self and frame.f_back is not None:
                frame = frame.f_back  # a method of the section reads for the code that calls it
            caller = frame.f_globals["__name__"]
            checks = caller.startswith("muzero.config.") and caller not in (
                "muzero.config.supports",
                "muzero.config.league",
            )
            if caller.startswith(("muzero.", "mcts.", "reanalyze.")) and not checks:
                seen.add(f"{schema.__name__}.{name}")
        return object.__getattribute__(self, name)

    members = {"__slots__": (), "__getattribute__": reading}
    object.__setattr__(section, "__class__", type(schema.__name__, (schema,), members))


@pytest.mark.medium
def test_every_setting_is_read_in_a_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Tracked per section, since `num_simulations`, for example, exists in several."""
    seen: set[str] = set()
    make, sections = build.search_settings, set()

    def watched_settings(*arguments: Any, **options: Any) -> SearchSettings:
        # Copying a setting into `SearchSettings` does not count as using it.
        settings = make(*arguments, **options)
        watch(settings, seen)
        return settings

    monkeypatch.setattr(build, "search_settings", watched_settings)
    for number, (recipe, *rest) in enumerate(RUNS):
        run_dir = tmp_path / str(number)
        config = compose(
            [
                recipe,
                "debug=smoke",
                "runtime.overlap=false",  # reads in another process cannot be recorded
                "logger.progress=none",
                *rest,
                "learner.num_steps=4",
                "learner.batch_size=8",
            ],
            run_dir=str(run_dir),
        )
        for field in dataclasses.fields(Config):
            section = getattr(config, field.name)
            if dataclasses.is_dataclass(section):
                sections.add(type(section))
                watch(section, seen)
        run_dir.mkdir()
        LocalRuntime(config, run_dir).train()
    assert len(sections) == len(dataclasses.fields(Config)) - 6 + 1  # two kinds of environment
    unread = fields_of(*sections, SearchSettings) - seen
    assert unread <= ELSEWHERE, unread - ELSEWHERE


def test_every_setting_of_residual_networks_is_read() -> None:
    seen: set[str] = set()
    spec = NetworkSpec(observation_shape=(2, 3, 3), num_actions=9, is_binary=True)
    for variant in ({"projection_size": 4}, {"value_prefix_size": 4}, {"transition": "frames"}):
        config = ResNetConfig(num_channels=4, num_blocks=1, **variant)
        watch(config, seen)
        make_network(config, spec, 0)
    assert fields_of(ResNetConfig) - seen <= ELSEWHERE


@pytest.mark.atari
def test_every_setting_of_atari_is_read() -> None:
    seen: set[str] = set()
    config = AtariConfig(game="pong", name="pong")
    watch(config, seen)
    env = make_env(config, 1)
    env.reset(0)
    env.step(np.array([0]))
    env.close()
    assert fields_of(AtariConfig) - seen <= ELSEWHERE
