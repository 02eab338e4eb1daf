"""Tests of `barnabas.storage.log_dirs`."""
