"""Tests of `barnabas.server.http`."""
