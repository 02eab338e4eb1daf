"""Tests of `barnabas.broker.metadata_restore`."""
