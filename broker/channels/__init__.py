"""Connections on which the broker asks the active controller and other brokers.

It carries requests and knows nothing of partitions.
"""
