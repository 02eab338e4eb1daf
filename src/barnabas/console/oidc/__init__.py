"""Logins by OpenID Connect. Only `provider` needs the extra `console-oidc`."""
