"""`ActionValueNetwork` on NumPy arrays, for a CPU (docs/speed.md).

Its MLPs are so small that PyTorch spends most of its time on calling operators.
"""
