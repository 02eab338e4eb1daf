"""Tests of `barnabas.cli`."""
