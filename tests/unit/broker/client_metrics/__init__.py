"""Tests of `barnabas.broker.client_metrics`."""
