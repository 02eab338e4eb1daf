"""Tests of `barnabas.server.listeners`."""
