"""The network of `algorithm=muzero` for one player: a grid of bits and a model of its changes."""
