"""The permissions that each API needs, and the guard that checks them.

The guard stands between `requests` and a handler. The ACLs themselves are decided in `metadata/authorizer.py`.
"""
