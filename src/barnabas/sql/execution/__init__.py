"""Builds a topology of `barnabas.streams` from a plan alone.

It adds steps to an application that the caller has made. It neither reads the catalog nor touches a cluster.
"""

from barnabas.sql.execution.codecs import codecs_of
from barnabas.sql.execution.pull import pull_rows
from barnabas.sql.execution.topology import build, build_push

__all__ = ["build", "build_push", "codecs_of", "pull_rows"]
