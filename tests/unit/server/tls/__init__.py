"""Tests of `barnabas.server.tls`."""
