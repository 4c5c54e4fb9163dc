"""The package version, defined in the lowest layer so that every package can import it."""

__version__ = "0.4.0"
