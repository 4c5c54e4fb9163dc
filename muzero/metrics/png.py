"""Encodes images as PNG for TensorBoard, the report and the play page."""

import base64
import io

import numpy as np
import numpy.typing as npt
from PIL import Image


def encode_png(image: npt.NDArray[np.uint8]) -> bytes:
    """Encodes a uint8 image `[H, W, 3]` as PNG.

    Raises:
        ValueError: The array is empty or has another shape or dtype.
    """
    if image.ndim != 3 or image.shape[2] != 3 or image.dtype != np.uint8 or image.size == 0:
        raise ValueError(f"a picture is uint8 [H, W, 3]; this is {image.dtype} {image.shape}")
    file = io.BytesIO()
    Image.fromarray(image).save(file, "PNG")
    return file.getvalue()


def png_url(image: npt.NDArray[np.uint8]) -> str:
    """Returns the `data:` URL of an image for `encode_png`."""
    return "data:image/png;base64," + base64.b64encode(encode_png(image)).decode()
