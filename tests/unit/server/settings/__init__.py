"""Tests of `barnabas.server.settings`."""
