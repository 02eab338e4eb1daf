"""The error raised when a test cluster fails to do what a test asks."""

from __future__ import annotations

from barnabas.local.errors import ClusterError as ClusterError


class NotRestored(ClusterError):
    """A test changed something in the cluster that cannot be changed back. The message says what."""
