"""Sample checkpoint parts, and helpers that inspect saved checkpoints."""

import hashlib
import json
import random
from pathlib import Path

import numpy as np
import torch

from muzero.checkpoint import manifest


def make_parts(seed: int = 0, large: bool = False) -> dict:
    rng = np.random.default_rng(seed)
    weight = torch.from_numpy(rng.random((3, 4), dtype=np.float32))
    replay = {
        "limiter/inserts": np.array(7 + seed),
        "legal": rng.random((5, 7)) < 0.5,
        "observation": rng.integers(0, 2, (4, 3, 6, 7), dtype=np.uint8),
        "fortran": np.asfortranarray(rng.random((3, 5))),
        "strided": rng.integers(0, 99, (10, 6), dtype=np.int32)[::2, 1:],
        "empty": np.zeros((0, 3), np.float32),
        "words": np.array(["a", "bcd"]),
    }
    if large:
        replay["planes"] = (rng.random((300_000, 9)) < 0.1).astype(np.uint8)
        replay["noise"] = rng.random(400_000)
    return {
        "learner": {
            "weight": weight,
            "tied": weight,
            "step": torch.tensor(seed),
            "strided": weight.T,
        },
        "replay": replay,
        "state": {"rng": {"state": 2**127 + seed}, "curve": [1.5, float("inf"), None], "name": "x"},
        "nothing": {},
    }


def assert_same(checkpoint, parts: dict) -> None:
    assert checkpoint.parts == list(parts)
    for name, array in checkpoint.arrays("replay").items():
        expected = parts["replay"][name]
        assert array.dtype == expected.dtype and array.shape == expected.shape
        np.testing.assert_array_equal(array, expected)
    assert checkpoint.arrays("replay").keys() == parts["replay"].keys()
    for name, tensor in checkpoint.tensors("learner").items():
        assert tensor.dtype == parts["learner"][name].dtype
        assert torch.equal(tensor, parts["learner"][name])
    assert checkpoint.tensors("learner").keys() == parts["learner"].keys()
    assert checkpoint.json("state") == parts["state"]
    assert checkpoint.part("nothing") == checkpoint.arrays("nothing") == {}


def files_of(path: Path) -> list[Path]:
    return sorted(entry for entry in path.rglob("*") if entry.is_file())


def rewrite_manifest(path: Path, change) -> None:
    """Modifies a checkpoint's manifest and recomputes its checksum."""
    fields = json.loads((path / manifest.MANIFEST).read_bytes())
    del fields["sha256"]
    change(fields)
    canonical = json.dumps(fields, sort_keys=True, separators=(",", ":"))
    fields["sha256"] = hashlib.sha256(canonical.encode()).hexdigest()
    (path / manifest.MANIFEST).write_text(json.dumps(fields))


def damage_bit_flip(path: Path, rng: random.Random) -> None:
    content = bytearray(path.read_bytes())
    content[rng.randrange(len(content))] ^= 1 << rng.randrange(8)
    path.write_bytes(content)
