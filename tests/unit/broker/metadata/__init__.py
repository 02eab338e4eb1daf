"""Tests of `barnabas.broker.metadata`."""
