"""Tests of `barnabas.server.quotas`."""
