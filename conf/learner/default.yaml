# Uses the schema's defaults.
{}
