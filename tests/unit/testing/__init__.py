"""Tests of `barnabas.testing`."""
