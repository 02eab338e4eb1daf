"""Tests of `barnabas.storage.compaction`."""
