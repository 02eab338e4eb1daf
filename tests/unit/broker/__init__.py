"""Tests of `barnabas.broker`."""
