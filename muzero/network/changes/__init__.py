"""The network base of `algorithm=muzero`, and its two value heads. Start with `base.py`."""
