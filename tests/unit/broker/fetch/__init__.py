"""Tests of `barnabas.broker.fetch`."""
