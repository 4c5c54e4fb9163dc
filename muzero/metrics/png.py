"""A minimal PNG encoder for TensorBoard, the report and the play page."""

import base64
import struct
import zlib

import numpy as np
import numpy.typing as npt


def encode_png(image: npt.NDArray[np.uint8]) -> bytes:
    """Encodes a uint8 image `[H, W, 3]` as PNG, without an imaging library.

    Raises:
        ValueError: The array is empty or has another shape or dtype.
    """
    if image.ndim != 3 or image.shape[2] != 3 or image.dtype != np.uint8 or image.size == 0:
        raise ValueError(f"a picture is uint8 [H, W, 3]; this is {image.dtype} {image.shape}")
    height, width, _ = image.shape

    def chunk(kind: bytes, content: bytes) -> bytes:
        check = zlib.crc32(kind + content)
        return struct.pack(">I", len(content)) + kind + content + struct.pack(">I", check)

    # Each scanline starts with its filter type; 0 means no filter.
    lines = np.concatenate([np.zeros((height, 1), np.uint8), image.reshape(height, -1)], axis=1)
    # 8 bits per channel, RGB, not interlaced.
    header = struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0)
    return (
        b"\x89PNG\r\n\x1a\n"
        + chunk(b"IHDR", header)
        + chunk(b"IDAT", zlib.compress(lines.tobytes()))
        + chunk(b"IEND", b"")
    )


def png_url(image: npt.NDArray[np.uint8]) -> str:
    """Returns the `data:` URL of an image for `encode_png`."""
    return "data:image/png;base64," + base64.b64encode(encode_png(image)).decode()
