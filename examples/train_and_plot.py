"""Trains tic-tac-toe for a minute and plots the learning curves: `python train_and_plot.py`.

The whole recipe has 3,500 steps: `muzero-train experiment=tictactoe`.
"""

import sys

import muzero

run = muzero.train(
    "experiment=tictactoe", "learner.num_steps=1000", "evaluation.interval=250", *sys.argv[1:]
)

steps, optimal = run.metrics.measured("evaluation/optimal_move_rate")
for step, fraction in zip(steps, optimal, strict=True):
    print(f"learner step {step:5.0f}: {fraction:.1%} of all positions are played perfectly")
print("curves:", run.plot().save("curves.svg"))
print("play against it: muzero-play run=latest web=true")
