# Added to entities.yaml for a grid without chance. See docs/one_player.md.
selfplay:
  graph_simulations: 1_024
  familiar_count: 4

learner:
  end_priority: 4.0

evaluation:
  graph_simulations: 100_000
