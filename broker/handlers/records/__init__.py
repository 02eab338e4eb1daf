"""Handlers of the requests that write, read, find and delete records."""
