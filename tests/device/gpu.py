"""The GPU of the tests with the marker `gpu`: a real one, or the simulated one if installed."""

import sys

import pytest

IS_SIMULATED = "tests.device.plugin" in sys.modules
GPU = "simulated" if IS_SIMULATED else "cuda"

needs_simulation = pytest.mark.skipif(not IS_SIMULATED, reason="needs the simulated GPU")
