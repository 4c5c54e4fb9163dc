"""Fused forward and backward kernels for training on a CPU (docs/speed.md)."""
