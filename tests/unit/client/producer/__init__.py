"""Tests of `barnabas.client.producer`."""
