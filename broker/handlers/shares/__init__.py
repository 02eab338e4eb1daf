"""The requests with which share consumers fetch and acknowledge records."""
