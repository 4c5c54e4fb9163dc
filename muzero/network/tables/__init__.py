"""The network of `algorithm=muzero` for one player and a table with a row for each entity."""
