"""Clusters with TLS, logins, permissions and an audit log."""
