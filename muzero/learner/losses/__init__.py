"""One file for each family of models and each optional loss. `registry.py` lists them."""
