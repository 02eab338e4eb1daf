"""Kafka's clients as a configuration describes them, for the worker and for connectors that reach another cluster."""
