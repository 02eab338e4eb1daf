"""The error raised when a test cluster fails to do what a test asks."""

from __future__ import annotations


class ClusterError(Exception):
    """The cluster did not complete an operation in time. The message says which node failed, and why."""


class NotRestored(ClusterError):
    """A test changed something in the cluster that cannot be changed back. The message says what."""
