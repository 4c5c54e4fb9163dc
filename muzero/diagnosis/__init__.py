"""Measures how accurate a trained model is and whether searching it helps (`show=model`)."""

from muzero.diagnosis.diagnose import diagnose

__all__ = ["diagnose"]
