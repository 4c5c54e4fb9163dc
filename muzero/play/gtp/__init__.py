"""A trained agent as a GTP engine."""
