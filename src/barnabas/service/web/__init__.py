"""What services with a web application share: the listener with TLS, its guards and limits, sessions, event streams.

It runs Starlette on Hypercorn's trio worker, so it needs an extra. Nodes and the registry use the small server in
`runtime/http`. It knows no service.
"""
