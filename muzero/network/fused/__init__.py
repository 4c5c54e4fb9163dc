"""Training on a CPU with forward and backward passes of its own, and the loops they are made of (docs/learner.md)."""
