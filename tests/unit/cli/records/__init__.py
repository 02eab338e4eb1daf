"""Tests of `barnabas.cli.records`."""
