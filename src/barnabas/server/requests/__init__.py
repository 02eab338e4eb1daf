"""The way of a request through a node: the connection, the table of APIs, dispatch, throttling and the order of
responses.

It calls handlers, and knows nothing of what they do.
"""
