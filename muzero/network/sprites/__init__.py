"""The network of `algorithm=muzero` for a screen that is read as sprites."""
