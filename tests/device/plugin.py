"""Pytest plugin that runs tests on the simulated GPU: `pytest -p tests.device.plugin -m gpu`."""

from tests.device import simulated

simulated.install()
