"""Requests in a few words, for the cases."""
