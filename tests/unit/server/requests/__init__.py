"""Tests of `barnabas.server.requests`."""
