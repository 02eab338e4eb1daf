"""Tests of `barnabas.broker.topics`."""
