"""Tests of `barnabas.broker.handlers`."""
