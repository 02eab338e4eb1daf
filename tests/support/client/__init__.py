"""Fake brokers for the client library, and the suites that it must pass with any cluster."""
