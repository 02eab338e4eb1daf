"""Tests of `barnabas.broker.logs`."""
