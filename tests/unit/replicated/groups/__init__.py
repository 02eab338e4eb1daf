"""Tests of `barnabas.replicated.groups`."""
