# Refreshes each batch just before the learner gets it. Suits GPUs, which prefer large batches.
fresh_fraction: 1.0
positions: sampled
prior_weight: 0.5
# With runtime.overlap=true or runtime=ray, other processes search ahead of the learner.
prefetch: 2
