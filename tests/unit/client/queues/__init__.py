"""Tests of `barnabas.client.queues`."""
