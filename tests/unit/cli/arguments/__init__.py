"""Tests of `barnabas.cli.arguments`."""
