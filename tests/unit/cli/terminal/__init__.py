"""Tests of `barnabas.cli.terminal`."""
