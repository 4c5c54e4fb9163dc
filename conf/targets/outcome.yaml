# The value target is the game's final outcome. For board games.
discount: 1.0
td_steps: 1000
