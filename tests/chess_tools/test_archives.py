"""PGN as chess servers export it."""

import bz2
import gzip
import lzma
import struct
import tracemalloc
from compression import zstd

import pytest

from muzero.data.accounting import Cause, Change
from muzero.data.text import read_chunks
from tests.data.records import configure, read
from tests.data.test_pgn import parse

GAME = """[Event "Rated Blitz game"]
[Result "0-1"]
[Variant "Standard"]
[Termination "Normal"]

1. f3?! { [%eval -0.6] [%clk 0:03:00] } 1... e5 2. g4?? { [%eval #-1] } 2... Qh4# 0-1

"""
ABANDONED = '[Result "1-0"]\n[Termination "Abandoned"]\n\n 1-0\n\n'


def parallel_zstd(data):
    """Several frames, each after a skippable one, as pzstd writes them."""
    frames = [zstd.compress(data[at : at + 100]) for at in range(0, len(data), 100)]
    return b"".join(struct.pack("<III", 0x184D2A50, 4, len(each)) + each for each in frames)


FORMATS = {"zst": parallel_zstd, "gz": gzip.compress, "bz2": bz2.compress, "xz": lzma.compress}


def test_directory_of_compressed_archives_is_read_without_abandoned_games(tmp_path):
    for suffix, compress in FORMATS.items():
        (tmp_path / f"a.pgn.{suffix}").write_bytes(compress((GAME + ABANDONED + GAME).encode()))
    episodes = read(configure(tmp_path, "env=open_spiel", "env.game=chess", "targets.discount=1"))
    assert [each.root_value.tolist() for each in episodes] == [[-1, 1, -1, 1]] * 8


@pytest.mark.parametrize("suffix", FORMATS)
def test_truncated_or_damaged_archive_is_an_error(tmp_path, suffix):
    truncated = FORMATS[suffix](GAME.encode())[:-5]
    for content, cause in ((truncated, "it is truncated"), (GAME.encode(), "(?!it is truncated)")):
        (path := tmp_path / f"a.pgn.{suffix}").write_bytes(content)
        with pytest.raises(ValueError, match=f"cannot be read: {cause}"):
            list(read_chunks(path))


def test_archive_is_streamed(tmp_path):
    text = "".join(f'[Round "{number**3}"]\n{GAME}' for number in range(100_000)).encode()
    (path := tmp_path / "a.pgn.zst").write_bytes(zstd.compress(text))
    tracemalloc.start()
    try:
        assert sum(map(len, read_chunks(path))) == len(text)
        assert tracemalloc.get_traced_memory()[1] < len(text) / 10
    finally:
        tracemalloc.stop()


def test_game_ends_at_an_unclaimed_draw():
    moves = '[Result "1-0"]\n' + "Nf3 Nf6 Ng1 Ng8 " * 2
    drawn, damaged = parse(f"{moves} e4 e5 1-0\n{moves} e4 e4 1-0", "chess")
    assert drawn.changes == {Change.DRAWN_EARLY}
    assert drawn.segment.root_value.tolist() == [0] * 8
    assert damaged.cause is Cause.DAMAGED


def test_variant_is_another_game():
    (record,) = parse(GAME.replace("Standard", "King of the Hill"), "chess")
    assert record.cause is Cause.OTHER_GAME


@pytest.mark.parametrize(
    "text",
    [
        GAME.replace("e5", 'e5 {See\n\n[Event "Other"]\n[Result "1-0"]\n\n1. e4 }') * 2,
        GAME.replace("[%clk", "[\n%clk") * 2,
        GAME.replace("Blitz", "{Blitz;").replace("e5", 'e5 ; { [Event "?"]\n') * 2,
        ("{Exported\nyesterday}\n" + GAME) * 2,
        GAME.strip() * 2,
    ],
)
def test_games_are_split_at_the_tags_outside_comments(tmp_path, text):
    (tmp_path / "a.pgn").write_text(text)
    episodes = read(configure(tmp_path, "env=open_spiel", "env.game=chess", "targets.discount=1"))
    assert [each.root_value.tolist() for each in episodes] == [[-1, 1, -1, 1]] * 2


def test_unclosed_comment_costs_only_its_own_game(tmp_path):
    (tmp_path / "a.pgn").write_text(GAME.replace("Qh4#", "{ Qh4#") + GAME)
    settings = "env=open_spiel", "env.game=chess", "data.skip_invalid=true"
    assert [len(each.root_value) for each in read(configure(tmp_path, *settings))] == [4]
