"""Tests of `barnabas.client.admin`."""
