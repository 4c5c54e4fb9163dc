"""CPU kernels for the network of a grid, in searches and in training.

PyTorch's convolutions reach a small fraction of a core's peak with so few channels, and cannot use
that most bits of a state are 0.
"""
