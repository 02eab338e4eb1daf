"""Certificates, a Kerberos server, an issuer of tokens, and the permissions that each API needs."""
