"""Tests of `barnabas.service.web`."""
