"""Kafka's JsonConverter, with and without schemas."""

from barnabas.connect.converters.json.converter import JsonConverter

__all__ = ["JsonConverter"]
