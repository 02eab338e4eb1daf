"""Tests of `barnabas.server.authorization`."""
