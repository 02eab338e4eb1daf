"""Transforms and predicates: Kafka's own, Debezium's, and installed Python functions.

They see only `connect.api` and `connect.data`. Each module is imported when a connector names it.
"""
