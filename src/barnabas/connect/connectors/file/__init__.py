"""Kafka's FileStream source and sink, which also follow rotated logs and know JSON Lines and CSV."""
