"""The servers under test: Barnabas, Apache Kafka and the limit, each as processes on this machine.

This folder starts, pauses and measures processes. It knows nothing of loads or tables.
"""
