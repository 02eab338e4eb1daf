"""Tests of `barnabas.broker.lifecycle`."""
