"""JSON Schema: its documents, and the validation of values."""
