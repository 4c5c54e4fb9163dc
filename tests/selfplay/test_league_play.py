"""League self-play: whose weights move, what is recorded, and the shared directory."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest
import torch

from muzero.config.compose import compose
from muzero.metrics import read_rows
from muzero.report.league import HEADER, league_of
from muzero.runtime.assembly.components import Builder
from muzero.runtime.local import LocalRuntime
from muzero.runtime.players import open_checkpoint
from muzero.selfplay import SelfPlay
from muzero.weights import load_weights
from tests.runtime.test_local_resume import assert_same_bytes, make_config, train
from tests.selfplay.playing import noisy_weights

SMALL = (
    "experiment=tictactoe",
    "debug=smoke",
    "network.norm=none",  # so that noisy weights distinguish positions
    "selfplay.num_games=8",
    "selfplay.opening_fraction=0",
    "runtime.overlap=false",
    "league.exchange_interval=2",
    "league.min_copy_steps=4",
    "league.max_copy_steps=4",
    "league.min_games=1",
)
OTHERS_ONLY = ("league.self_play_fraction=0", "league.verification_fraction=0")


def make(run_dir: Path, *settings: str) -> SelfPlay:
    """Returns new self-play for a player whose league directory is next to `run_dir`."""
    run_dir.mkdir(exist_ok=True)
    folder = f"league.folder={run_dir.parent / 'league'}"
    return Builder.of(compose([*SMALL, folder, *settings], run_dir=str(run_dir))).selfplay()


def load(selfplay: SelfPlay, version: int, favourite: int | None = None) -> None:
    """Loads distinct weights, which play the action `favourite` whenever it is legal."""
    weights = noisy_weights(Builder.of(compose(SMALL)), version)
    if favourite is not None:
        weights["prediction_output.bias"][favourite] = 1e3  # the first nine numbers are the policy
    selfplay.model.load(weights, version)


def test_each_side_moves_with_its_own_weights_and_only_the_learner_has_targets(tmp_path):
    past = make(tmp_path / "past", "league.player=past")
    load(past, 4, favourite=8)
    past.play(4)
    selfplay = make(tmp_path / "run", *OTHERS_ONLY, "selfplay.num_simulations=1")
    load(selfplay, 2, favourite=0)
    segments = [segment for _ in range(60) for segment in selfplay.play(2)]
    # The first games started before the league directory was read.
    games = segments[8:]
    assert len(games) > 20
    seats = set()
    for game in games:
        (own,) = set(game.to_play[game.has_policy].tolist())
        seats.add(own)
        assert np.array_equal(game.has_policy, game.to_play == own)
        assert not game.policy[~game.has_policy].any()
        assert game.legal[np.arange(len(game)), game.action].all()
        first = [game.action[game.to_play == seat][0] for seat in (own, 1 - own)]
        assert first == [0, 8]
    assert seats == {0, 1}
    # At the opponent's moves, the value is the learner's own estimate.
    game = games[0]
    value, frame = (column[~game.has_policy] for column in (game.root_value, game.frame))
    np.testing.assert_allclose(value, selfplay.model.values(frame), atol=1e-5)
    assert not np.allclose(value, past.model.values(frame), atol=1e-2)
    assert selfplay.report()["league/games_share"] == pytest.approx(
        len(games) / len(segments), abs=0.01
    )


def test_results_are_recorded_for_the_learner_on_either_side(tmp_path):
    past = make(tmp_path / "past", "league.player=past")
    load(past, 4)
    past.play(4)
    selfplay = make(tmp_path / "run", *OTHERS_ONLY, "league.decay=1")
    load(selfplay, 2)
    segments = [segment for _ in range(60) for segment in selfplay.play(2)][8:]
    points = 0.0
    for game in segments:
        (own,) = set(game.to_play[game.has_policy].tolist())
        won = float(game.reward[-1]) * (1 if game.to_play[-1] == own else -1)
        points += 0.5 + 0.5 * np.sign(won)
    load(selfplay, 4)
    selfplay.play(4)
    (scores,) = (tmp_path / "league" / "main_0").glob("scores_*.json")
    assert json.loads(scores.read_text()) == {"past@4": [len(segments), points]}
    rows = {row[0]: dict(zip(HEADER, row, strict=True)) for row in table(tmp_path)}
    assert rows["past"]["games"] == "0"
    assert rows["main_0"]["hardest opponent"] == "past@4"
    assert rows["main_0"]["points per game"] == f"{points / len(segments):.1%}"


def table(folder: Path) -> list[list[str]]:
    """Returns the league table from the run's report."""
    run = folder / "shown"
    run.mkdir()
    (run / "config.yaml").write_text(
        "env: {kind: open_spiel, game: tic_tac_toe}\nnetwork: {kind: mlp}\nruntime: {kind: local}\n"
        f"league: {{folder: {folder / 'league'}}}\n"
    )
    return league_of(run)


def test_exploiter_past_its_last_step_does_not_save_at_every_exchange(tmp_path):
    rare = ("league.min_copy_steps=100", "league.max_copy_steps=100")
    exploiter = make(tmp_path / "run", "league.role=main_exploiter", "learner.num_steps=6", *rare)
    for version in range(2, 16, 2):
        load(exploiter, version)
        exploiter.play(version)
    copies = (tmp_path / "league" / "main_exploiter_0").glob("[0-9]*.safetensors")
    assert {copy.stem for copy in copies} == {"4", "6"}


def test_exploiter_plays_the_current_main_player(tmp_path):
    exploiter = make(tmp_path / "exploiter", "league.role=main_exploiter")
    load(exploiter, 2)
    for _ in range(20):
        exploiter.play(2)
    assert exploiter.report()["league/games_share"] == 0  # no opponent exists yet
    main = make(tmp_path / "main")
    load(main, 2)
    main.play(2)
    load(exploiter, 4)
    for _ in range(60):
        exploiter.play(4)
    assert exploiter.report()["league/games_share"] > 0.5
    for version in (6, 18):  # of 20 steps, so the final snapshot is saved
        load(exploiter, version)
        exploiter.play(version)
    own = tmp_path / "league" / "main_exploiter_0"
    assert sorted(path.name for path in own.glob("*.safetensors")) == [
        "18.safetensors",
        "4.safetensors",
    ]


def test_damaged_or_missing_player_does_not_affect_the_others(tmp_path, caplog):
    for name in ("a", "b"):
        past = make(tmp_path / name, f"league.player={name}")
        load(past, 4)
        past.play(4)
    league = tmp_path / "league"
    (league / "a" / "4.safetensors").write_bytes(b"half a file")
    (league / "a" / "scores_0_0.json").write_text("[1")
    (league / "stray").mkdir()
    (league / "stray" / "player.json").write_text("{")
    selfplay = make(tmp_path / "run", *OTHERS_ONLY)
    load(selfplay, 2)
    for _ in range(30):
        selfplay.play(2)
    assert selfplay.report()["league/games_share"] > 0.2
    warned = [record.getMessage() for record in caplog.records if record.levelname == "WARNING"]
    assert sum("a@4 is left out of the league" in text for text in warned) == 1
    assert sum("stray/player.json is damaged" in text for text in warned) == 1
    shutil.rmtree(league / "b")
    load(selfplay, 4)
    for _ in range(30):
        selfplay.play(4)


def test_duplicate_name_and_different_game_are_rejected(tmp_path):
    make(tmp_path / "run")
    make(tmp_path / "run")  # the same run again, as when it is resumed
    with pytest.raises(ValueError, match=r"has a player main_0 already, that of .*/run: continue"):
        make(tmp_path / "other")
    with pytest.raises(ValueError, match="other settings of network, such as main_0"):
        make(tmp_path / "other", "seed=1", "network.hidden_sizes=[7]")
    (tmp_path / "run").rename(tmp_path / "moved")
    make(tmp_path / "moved")


def test_setting_missing_from_an_older_player_uses_its_default(tmp_path):
    make(tmp_path / "run")
    [path] = tmp_path.rglob("player.json")
    card = json.loads(path.read_text())
    del card["game"]["network"]["entropy_bonus"]
    path.write_text(json.dumps(card))
    make(tmp_path / "other", "seed=1")
    with pytest.raises(ValueError, match="other settings of network, such as main_0"):
        make(tmp_path / "another", "seed=2", "network.entropy_bonus=0.1")


LEAGUE = (*SMALL, "league=past", "evaluation.games=0")


@pytest.mark.medium
def test_resumed_run_equals_an_uninterrupted_one(tmp_path):
    whole = train(LEAGUE, tmp_path / "whole", 24)
    part = train(LEAGUE, tmp_path / "part", 11)
    ours, theirs = (tmp_path / name / "league" / "main_0" for name in ("part", "whole"))
    # Simulate a run killed after its last checkpoint, with snapshots newer than that checkpoint.
    copies = sorted(
        int(path.stem) for path in theirs.glob("*.safetensors") if path.stem.isdecimal()
    )
    assert copies[0] < 11 < copies[-1]
    shutil.copy(theirs / f"{copies[-1]}.safetensors", ours / "19.safetensors")
    config = make_config(LEAGUE, tmp_path / "unused", 24)
    config.run_dir = str(tmp_path / "part")
    LocalRuntime(config, tmp_path / "part", part).train()
    assert_same_bytes(whole, open_checkpoint(tmp_path / "part"))
    assert names(ours) == names(theirs)
    for step in copies:
        saved = [load_weights(folder / f"{step}.safetensors").state for folder in (ours, theirs)]
        assert all(torch.equal(value, saved[1][name]) for name, value in saved[0].items())
    newest = read_rows(tmp_path / "part" / "metrics.jsonl")[-1]
    assert newest["league/players"] > 2 and newest["league/games_share"] > 0


def names(folder: Path) -> list[str]:
    return sorted(path.name for path in folder.iterdir())
