"""Converters between values and the bytes in a topic: JSON, text, numbers, and the formats of a schema registry.

They see only `connect.api`, `connect.data` and `client.schemas`. Each module is imported when a connector names it.
"""
