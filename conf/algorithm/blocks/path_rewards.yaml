# Added to entities.yaml if the last reward depends on moves that the observation does not show. A
# value of the next observation would lose their part, so nothing may bootstrap from one.
targets:
  td_lambda: 1.0

learner:
  imagination_weight: 0.0

replay:
  # Monte Carlo returns are those of the policy that played.
  capacity: 20_000
  samples_per_insert: 1.0
