"""Dead-letter topics: their records grouped by cause, and the replay that sends them back.

It may use the client.
"""
