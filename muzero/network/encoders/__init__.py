"""Encoders, which turn observations into the features that an MLP reads."""
