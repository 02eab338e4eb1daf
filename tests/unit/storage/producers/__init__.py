"""Tests of `barnabas.storage.producers`."""
