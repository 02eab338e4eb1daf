"""Tests of `barnabas.broker.metrics`."""
