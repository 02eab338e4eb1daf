"""Tests of `barnabas.cli.perf`."""
