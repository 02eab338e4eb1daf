"""The certificates, settings and first user of an encrypted cluster.

Only `certificates` and `files` need the package cryptography.
"""
