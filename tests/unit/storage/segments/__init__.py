"""Tests of `barnabas.storage.segments`."""
