"""Decisions on ACLs, users, delegation tokens and quotas.

Pure. They read `state`, and return records.
"""
