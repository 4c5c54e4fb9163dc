"""A name in another encoding stops no game record, and UTF-16 is rejected."""

import pytest

from muzero.data.text import read_chunks, read_lines


def test_undecodable_bytes_are_replaced(tmp_path):
    (path := tmp_path / "games.pgn").write_bytes('[White "André"]\r\n1. e4'.encode("latin-1"))
    assert list(read_lines(path, 99)) == [(1, '[White "Andr\ufffd"]'), (2, "1. e4")]


def test_chunks_keep_every_byte_except_line_endings(tmp_path):
    (path := tmp_path / "games.sgf").write_bytes(bytes(range(14, 256)) + b"\r\n\r")
    assert b"".join(read_chunks(path)) == bytes(range(14, 256)) + b"\n\n"


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("read", [read_chunks, lambda path: read_lines(path, 99)])
def test_wide_encodings_are_rejected_before_any_game(tmp_path, read, encoding):
    (path := tmp_path / "games.txt").write_text("4453\n44\n", encoding=encoding)
    with pytest.raises(ValueError, match=r"games\.txt is binary or UTF-16.*save text as UTF-8"):
        next(read(path))
