"""Tests of `barnabas.replicated`."""
