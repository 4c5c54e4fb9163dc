"""A trained chess agent as a UCI engine."""
