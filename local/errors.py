"""The errors of clusters on this machine."""

from __future__ import annotations


class ClusterError(Exception):
    """The cluster did not complete an operation in time. The message says which node failed, and why."""


class EmbeddedError(Exception):
    """The nodes did not start, did not stop, or died. The text or the cause says why."""


class CertificateError(Exception):
    """Certificates cannot be made. The message says why, and what to do."""
