"""Tests of `barnabas.runtime`."""
