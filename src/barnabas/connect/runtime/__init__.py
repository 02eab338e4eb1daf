"""Runs connectors' tasks: their threads, clients, converters, offsets and errors.

A herder decides which tasks run here, and calls `Worker`. This folder imports no web library, and no plugin until a
configuration names it.
"""
