"""Sockets on trio behind a small interface. The client and the server use it, and the simulation replaces it.

`transport` defines a connection and implements it on TCP. `frames` splits bytes into frames. `memory` is an in-process
network for tests. `http/` is the core's one HTTP client. Every layer above `net` may import it. It depends only
on `protocol`.
"""
