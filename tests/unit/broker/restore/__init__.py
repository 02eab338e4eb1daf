"""Tests of `barnabas.broker.restore`."""
