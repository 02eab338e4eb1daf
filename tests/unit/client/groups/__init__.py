"""Tests of `barnabas.client.groups`."""
