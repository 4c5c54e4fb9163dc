"""Converts dataclasses with arrays to the JSON types that `env.interface` holds."""

import base64
import zlib
from dataclasses import fields
from typing import Any

import numpy as np
import numpy.typing as npt


def to_plain(described: Any) -> dict[str, Any]:
    """Converts a description to JSON types. Tables are compressed, since chess has large ones."""
    values = {each.name: getattr(described, each.name) for each in fields(described)}
    return {name: _packed(x) if isinstance(x, np.ndarray) else x for name, x in values.items()}


def from_plain(plain: dict[str, Any]) -> dict[str, Any]:
    """Returns the fields of the description that `to_plain` converted."""
    return {name: _unpacked(**x) if isinstance(x, dict) else x for name, x in plain.items()}


def _packed(array: npt.NDArray[Any]) -> dict[str, Any]:
    flat = array.ravel()
    if array.dtype.kind == "i":  # differences of indices repeat, so they compress well
        flat = np.diff(flat, prepend=0)
    data = base64.b64encode(zlib.compress(flat.tobytes(), 9)).decode()
    return {"shape": list(array.shape), "dtype": flat.dtype.str, "data": data}


def _unpacked(shape: list[int], dtype: str, data: str) -> npt.NDArray[Any]:
    try:
        flat = np.frombuffer(zlib.decompress(base64.b64decode(data)), dtype)
    except zlib.error as error:
        raise ValueError(error) from error
    return (flat.cumsum() if flat.dtype.kind == "i" else flat.copy()).reshape(shape)
