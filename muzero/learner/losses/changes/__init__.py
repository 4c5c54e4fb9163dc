"""The objective of `algorithm=muzero`. Start with `objective.py`."""
