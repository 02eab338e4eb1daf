"""Tests of `barnabas.client.authentication`."""
