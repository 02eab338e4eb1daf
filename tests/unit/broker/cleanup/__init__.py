"""Tests of `barnabas.broker.cleanup`."""
