"""Tests of `barnabas.replicated.groups.streams`."""
