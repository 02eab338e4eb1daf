"""The audit log: refusals and administrative acts, to a file or a topic.

It watches requests, and changes no response.
"""
