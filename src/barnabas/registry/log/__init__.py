"""Reads and writes `_schemas`, with the ordinary client."""
