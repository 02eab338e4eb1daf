"""Tests of `barnabas.cli.dev`."""
