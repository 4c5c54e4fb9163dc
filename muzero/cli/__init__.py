"""Command-line handling: argument parsing, error reporting and the bodies of the commands."""
