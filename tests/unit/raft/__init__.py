"""Tests of `barnabas.raft`."""
