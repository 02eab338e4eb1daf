"""Tests of `barnabas.runtime.tls`."""
