"""Tests of `barnabas.broker.log_dirs`."""
