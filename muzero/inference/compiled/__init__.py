"""Networks on a CPU as programs of layers, which one kernel carries out (docs/inference.md)."""
