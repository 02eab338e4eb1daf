"""Tests of `barnabas.broker.share_state`."""
