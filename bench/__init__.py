"""Benchmarks beside a warm Apache Kafka: `make bench`, or `python -m bench` in the project's directory.

They may use all of Barnabas, and Kafka's jars from the tests' support. Nothing in the product imports them.
"""
