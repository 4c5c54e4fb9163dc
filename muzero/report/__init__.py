"""Run reports: a self-contained HTML page that is regenerated during training."""
