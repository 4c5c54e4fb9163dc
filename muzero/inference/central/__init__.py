"""Central inference: one network that answers the searches of many processes (docs/inference.md)."""
