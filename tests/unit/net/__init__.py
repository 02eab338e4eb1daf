"""Tests of `barnabas.net`."""
