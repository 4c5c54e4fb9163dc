# The learner's own samples, just before it gets them: for GPUs, which like large batches.
fresh_fraction: 1.0
positions: sampled
prior_weight: 0.5
