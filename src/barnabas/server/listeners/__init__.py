"""A node's listeners and their limits, and its own connections to other nodes.

It accepts connections, and hands each to `requests` with its TLS and its logins.
"""
