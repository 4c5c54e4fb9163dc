"""One module per algorithm, whose `fit` adapts its preset to the task and the budget."""
