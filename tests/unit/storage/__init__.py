"""Tests of `barnabas.storage`."""
