"""Installs a host's folder on this host, under systemd.

`host_state` reads the host, `steps` decides what it needs, and `installing` does it.
"""
