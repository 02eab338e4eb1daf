"""Tests of `barnabas.broker.transactions`."""
