"""Logins and permissions that change while nodes die."""
