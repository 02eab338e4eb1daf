"""Avro, JSON Schema and Protobuf, as both the schema registry and the serializers read them.

The two share this code so that a serializer can use every schema that the registry accepts.
"""
