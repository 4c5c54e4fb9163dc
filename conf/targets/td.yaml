# n-step returns with a bootstrap value.
discount: 0.997
td_steps: 10
