"""Host utilities: durable files, logging, CPU and memory limits, signals and GC tuning."""
