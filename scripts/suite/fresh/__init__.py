"""Ten model-written games, written from docs/own_board_game.md without seeing the trainer.

They share no code on purpose. They are a held-out benchmark, so never tune on them.
"""
