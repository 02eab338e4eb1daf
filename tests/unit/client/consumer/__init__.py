"""Tests of `barnabas.client.consumer`."""
