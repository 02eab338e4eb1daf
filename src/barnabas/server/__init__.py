"""What brokers and controllers share: listeners, requests, logins, permissions, settings, the quorum's shell and
monitoring.

It may use `client`, `replicated`, `raft`, `storage`, `metadata`, `net` and `protocol`. It never imports `broker` or
`controller`.
"""
