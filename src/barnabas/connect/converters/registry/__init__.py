"""Converters whose schemas are in a registry: Avro, Protobuf and JSON Schema, with Confluent's mapping of types.

Each format has two halves. One describes a Connect schema in the format's language. The other, a codec, takes any
schema in that language, and reads and writes Connect's values with it.
"""
