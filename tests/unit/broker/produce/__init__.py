"""Tests of `barnabas.broker.produce`."""
