"""Tests of `barnabas.storage.disk`."""
