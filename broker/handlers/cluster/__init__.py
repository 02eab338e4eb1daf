"""Handlers of the requests about brokers, topics, log directories and clients' metrics."""
