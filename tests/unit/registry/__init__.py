"""Tests of `barnabas.registry`."""
