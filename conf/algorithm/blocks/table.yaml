# Added to entities.yaml for a table. See docs/one_player.md.
learner:
  # The policy proposes the few rows that are searched.
  policy_loss_weight: 1.0
