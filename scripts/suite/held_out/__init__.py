"""Ten model-written games that measure the defaults on games for which nothing was tuned.

A language model wrote them from docs/own_board_game.md, without seeing the trainer. They share no
code on purpose, because each stands for a different user. Never tune on them, and change one only
to correct its rules.
"""
