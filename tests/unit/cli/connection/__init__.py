"""Tests of `barnabas.cli.connection`."""
