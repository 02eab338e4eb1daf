"""Tests of `barnabas.broker.replication`."""
