"""In a cyclic game, training against snapshots gives a less exploitable player than self-play."""

from pathlib import Path

import numpy as np
import pytest

from muzero.checkpoint import CheckpointManager
from muzero.config.compose import compose
from muzero.runtime.assembly.components import Builder
from muzero.runtime.local import LocalRuntime
from tests.selfplay.hands import exploitability

# A one-move search cannot exploit the hidden first move.
HANDS = (
    "env=gym",
    "env.id=tests.selfplay.hands:Hands-v0",
    "env.num_players=2",
    "env.return_bounds=[-1,1]",
    "env.reward_scale=1",
    "network=mlp",
    "network.hidden_sizes=[32]",
    "search=puct",
    "search.max_depth=1",
    "search.num_simulations=25",
    "search.normalization=bounds",
    "search.root_dirichlet_alpha=1",
    "targets=outcome",
    "targets.discount=1",
    "targets.td_steps=2",
    "replay.capacity=4000",
    "replay.min_size=256",
    "replay.samples_per_insert=2",
    "replay.save_with_checkpoint=false",
    "learner.batch_size=64",
    "learner.num_unroll_steps=2",
    "learner.learning_rate=1e-2",
    "learner.average_decay=0",
    "learner.num_steps=2000",
    "runtime.overlap=false",
    "runtime.checkpoint_interval=50",
    "runtime.checkpoints_kept=20",
    "evaluation.games=0",
    "logger.progress=none",
    "logger.tensorboard=false",
)
LEAGUE = (
    "league=past",
    "league.exchange_interval=25",
    "league.min_copy_steps=50",
    "league.max_copy_steps=50",
    "league.self_play_fraction=0.1",
    "league.verification_fraction=0.1",
)


def worst_result(run_dir: Path, *settings: str) -> float:
    """Returns the mean best-response payoff against a player over its last 1,000 learner steps."""
    config = compose([*HANDS, *settings], run_dir=str(run_dir))
    run_dir.mkdir()
    LocalRuntime(config, run_dir).train()
    model = Builder.of(config).network_model(2, 1)
    checkpoints = CheckpointManager(run_dir / "checkpoints", owner=False)
    won = []
    for step in checkpoints.steps():
        model.load(checkpoints.load(step).tensors("acting"), step)
        logits = model.predict(np.array([[1, 0], [1, 1]], np.float32)).prior_logits
        policy = np.exp(logits - logits.max(axis=1, keepdims=True))
        won.append(exploitability(policy / policy.sum(axis=1, keepdims=True)))
    assert len(won) == 20
    return float(np.mean(won))


@pytest.mark.slow
def test_league_is_less_exploitable_than_self_play_in_a_cyclic_game(tmp_path: Path) -> None:
    alone, in_league = worst_result(tmp_path / "alone"), worst_result(tmp_path / "league", *LEAGUE)
    assert in_league < 0.75 * alone, (alone, in_league)
