"""The first ten model-written games on which the defaults were tested without tuning.

A language model wrote them from docs/own_board_game.md, without seeing the trainer. They share no
code on purpose, because each stands for a different user. Their results have since informed
changes, so `suite.fresh` is the held-out set. Change one only to correct its rules.
"""
