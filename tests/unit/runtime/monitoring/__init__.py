"""Tests of `barnabas.runtime.monitoring`."""
