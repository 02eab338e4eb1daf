"""Tests of `barnabas.broker.groups`."""
