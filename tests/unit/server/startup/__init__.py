"""Tests of `barnabas.server.startup`."""
