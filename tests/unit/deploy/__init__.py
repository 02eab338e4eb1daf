"""Tests of `barnabas.deploy`."""
