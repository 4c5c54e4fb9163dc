fresh_fraction: 0.8
prior_weight: 0.5
