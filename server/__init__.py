"""Shared by controllers and brokers: listeners, connections, dispatch, HTTP endpoints, settings, logging, timers,
metrics.

`controller` and `broker` import this package, and it never imports them. It uses `client`, `raft`, `storage`,
`metadata`, `net` and `protocol`.
"""
