"""Tests of `barnabas.server.audit`."""
