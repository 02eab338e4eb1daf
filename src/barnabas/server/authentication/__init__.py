"""Logins with SASL: PLAIN, SCRAM, OAUTHBEARER and GSSAPI, and the principal that results.

It sees messages and credentials, but no client's connection. `requests/login_handlers.py` drives it.
"""
