"""Tests of `barnabas.storage.log`."""
