"""The errors of clusters on this machine."""

from __future__ import annotations


class ClusterError(Exception):
    """The cluster did not complete an operation in time. The message says which node failed, and why."""


class EmbeddedError(Exception):
    """The nodes did not start, did not stop, or died. The text or the cause says why."""


class LayoutError(Exception):
    """The directory or the options do not describe a cluster that can run; the text says what to do."""


class NodeDidNotStart(Exception):
    """A node exited before the cluster was ready. The text names the node and the reason."""


class CertificateError(Exception):
    """Certificates cannot be made. The message says why, and what to do."""
