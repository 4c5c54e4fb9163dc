"""The settings of a run: schema, validation and loading."""
