"""The registry's REST API: routes, logins, JSON and errors.

It turns requests into queries and changes, and decides nothing.
"""
