"""Barnabas's own client library against real clusters."""
