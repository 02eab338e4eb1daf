"""Tests of `barnabas.broker.coordinators`."""
