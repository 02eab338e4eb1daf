"""Tests of `barnabas.server.quorum`."""
