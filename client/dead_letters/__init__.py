"""Records that fail: how often a consumer tries them, and how it writes them to a dead-letter topic.

It may use the producer. The consumer uses it for `handle`, and `operations` reads the headers.
"""
