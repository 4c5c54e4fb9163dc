"""Finding the sources, and distributing their episodes."""

from pathlib import Path

import pytest

from muzero.config.compose import compose
from muzero.data import dataset
from muzero.data.dataset import Dataset
from muzero.data.sources import find_sources
from muzero.envs.registry import make_spec


def write(root: Path, files: dict[str, str]) -> None:
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(content)


def test_directories_patterns_and_files_are_found_once_in_order(tmp_path: Path) -> None:
    names = ["go/b/2.SGF", "go/1.sgf", "go/README.txt", "go/._1.sgf", "c4/a.txt", "x [1].csv"]
    write(tmp_path, dict.fromkeys(names, "44") | {"game.dat": "(;GM[1])"})
    entries = ["go", "go/1.sgf", "c4/*.txt", "x [1].csv", "game.dat"]
    found = find_sources([str(tmp_path / entry) for entry in entries])
    assert [(kind, str(path.relative_to(tmp_path))) for kind, path in found] == [
        ("sgf", "go/1.sgf"),
        ("sgf", "go/b/2.SGF"),
        ("moves", "c4/a.txt"),
        ("moves", "x [1].csv"),
        ("sgf", "game.dat"),
    ]


@pytest.mark.parametrize(
    ("entry", "reason"),
    [
        ("missing.sgf", "does not exist"),
        ("D4RL/door/human-v2", "minari download D4RL/door/human-v2"),
        ("notes", "holds no recorded data"),
        ("games.zip", "extract it"),
    ],
)
def test_unusable_path_is_explained(tmp_path, monkeypatch, entry: str, reason: str) -> None:
    write(tmp_path, {"notes/a.md": "", "games.zip": ""})
    monkeypatch.chdir(tmp_path)
    with pytest.raises(ValueError, match=reason):
        find_sources([entry])


@pytest.mark.parametrize(
    ("value", "paths"),
    [
        ("my games (1)/é.sgf", ["my games (1)/é.sgf"]),
        ("[a/*.sgf, 'b,c.txt',~/2024]", ["a/*.sgf", "b,c.txt", "~/2024"]),
        ("[]", []),
    ],
)
def test_paths_need_no_quotes_for_hydra(value: str, paths: list[str]) -> None:
    assert compose(["env=tictactoe", f"data.paths={value}"]).data.paths == paths


def test_pgn_is_recognized_and_unread_files_are_listed(tmp_path: Path) -> None:
    tagged = '[Event "?"]\n1. f5'
    write(
        tmp_path, {"a.pgn": "1. f5", "b.txt": tagged, "c.txt": "f5", "d.gib": "", "README.txt": ""}
    )
    ignored: list[Path] = []
    found = find_sources([str(tmp_path)], ignored=ignored)
    assert [source.format for source in found] == ["pgn", "pgn", "moves"]
    assert {path.name for path in ignored} == {"d.gib", "README.txt"}


def test_shards_share_all_positions_and_never_overflow(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(dataset, "SEGMENT_LENGTH", 4)
    write(tmp_path, {"games.txt": "1212121\n1234567123\n445 1-0\n"})
    settings = ["env=connect_four", "targets.td_steps=1", "learner.num_unroll_steps=1"]
    config = compose([*settings, f"data.paths={tmp_path}"])
    data = Dataset(config, make_spec(config.env))
    counts = [[segment.count for segment in data.segments(index, 2)] for index in range(2)]
    assert counts == [[4, 4, 3], [3, 4, 2]]
    config.data.max_steps = 8
    assert sum(segment.count for segment in data.segments()) == 17
    config.replay.capacity = 20
    with pytest.raises(ValueError, match=r"do not fit replay\.capacity=20"):
        list(data.segments())
