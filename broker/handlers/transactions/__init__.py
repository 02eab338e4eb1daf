"""Handlers of the requests about transactions and producer ids."""
