"""Exports agents to formats that run without the trainer."""
