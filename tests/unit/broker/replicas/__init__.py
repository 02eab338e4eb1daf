"""Tests of `barnabas.broker.replicas`."""
