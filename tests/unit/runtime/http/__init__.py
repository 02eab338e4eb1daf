"""Tests of `barnabas.runtime.http`."""
