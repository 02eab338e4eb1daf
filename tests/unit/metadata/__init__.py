"""Tests of `barnabas.metadata`."""
