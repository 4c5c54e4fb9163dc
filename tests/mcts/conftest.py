"""Fixtures for the comparisons with mctx."""

import numpy as np
import pytest


@pytest.fixture(params=[np.float64, np.float32], ids=["float64", "float32"])
def dtype(request):
    """Run mctx and the search in the same precision."""
    jax = pytest.importorskip("jax")
    pytest.importorskip("mctx")
    before = jax.config.jax_enable_x64
    jax.config.update("jax_enable_x64", request.param is np.float64)
    yield request.param
    jax.config.update("jax_enable_x64", before)
