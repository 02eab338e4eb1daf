"""Tests of `barnabas.broker.shares`."""
