"""Tests of `barnabas.broker.partitions`."""
