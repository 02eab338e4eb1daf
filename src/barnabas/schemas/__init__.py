"""Avro, JSON Schema and Protobuf, as the registry, the client, Connect and SQL all read them. Nothing here does I/O.

This file imports nothing, so a program loads only the languages that it uses.
"""
