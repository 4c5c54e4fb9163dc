"""Compiled CPU inference: one kernel runs a network as a list of layers (docs/speed.md)."""
