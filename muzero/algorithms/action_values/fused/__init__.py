"""The learner step of action values on a CPU, without autograd (docs/speed.md).

It computes what `TrainingStep` does with `ActionValueObjective`, which explains the method and is
the reference. A change to one of them has to be made in the other too.
"""
