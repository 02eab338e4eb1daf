"""Tests of `barnabas.client.network`."""
