"""Tests of what runs the tests: tiers, skips, the lock and `.ci/run`."""
