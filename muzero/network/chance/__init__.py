"""Networks that learn chance outcomes as discrete codes (Stochastic MuZero)."""
