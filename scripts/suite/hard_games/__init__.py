"""Four model-written games that are hard for a learned model. Settings were chosen on them."""
