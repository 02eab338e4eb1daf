"""Reads records for a person to look at: a page at a time, decoded, and within limits whatever a producer wrote.

It may use the client. It joins no group and commits nothing.
"""
