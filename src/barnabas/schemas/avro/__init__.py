"""Avro: its schemas, and the readers and writers of its values."""
