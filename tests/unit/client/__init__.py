"""Tests of `barnabas.client`."""
