"""Segments and their indexes: by offset, by time, and of aborted transactions.

It stands on `disk`, and knows one log's files at a time.
"""
