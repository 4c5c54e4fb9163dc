"""Observations, symmetries, ownership and display of particular OpenSpiel games."""
