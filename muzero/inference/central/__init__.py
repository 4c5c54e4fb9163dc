"""Central inference: one network serves the searches of many processes (docs/systems.md)."""
