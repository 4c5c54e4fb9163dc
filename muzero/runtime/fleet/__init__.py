"""The Ray runtime: a supervisor runs the trainer's roles as a fleet of actors."""
