"""Tests of `barnabas.controller`."""
