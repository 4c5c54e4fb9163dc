"""Where a step runs: the asynchronous GPU step, transfers, memory and replicas."""
