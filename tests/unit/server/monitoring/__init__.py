"""Tests of `barnabas.server.monitoring`."""
