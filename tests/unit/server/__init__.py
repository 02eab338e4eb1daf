"""Tests of `barnabas.server`."""
