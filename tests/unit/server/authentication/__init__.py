"""Tests of `barnabas.server.authentication`."""
