"""Compares `barnabas.client` with the other Kafka clients for Python, on one broker of Barnabas.

This folder may use `servers` and `workloads`.
"""
