"""What brokers and controllers share: listeners, requests, logins, permissions, and the quorum's shell.

It never imports `broker` or `controller`, and no service imports it.
"""
