"""The HTTP client of nodes, clients and commands: one request on a connection of its own, with h11.

`conversation` writes the request and reads the response. `client` drives it on trio, and `blocking` without an event
loop. Nothing here follows a redirect or uses a proxy, so a request goes only where the caller says. Every failure is an
OSError.
"""
