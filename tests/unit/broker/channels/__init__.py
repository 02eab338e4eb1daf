"""Tests of `barnabas.broker.channels`."""
