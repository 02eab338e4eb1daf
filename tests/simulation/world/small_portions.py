"""Lets a small cluster work in portions, as only a large one would. This happens in one seed of three."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from unittest import mock

from barnabas.broker.partitions import alter_partition
from barnabas.broker.replicas import metadata_changes
from barnabas.broker.tiering import local_retention
from barnabas.net import portions
from barnabas.storage.log import partition_log


@contextmanager
def small_portions(seed: int) -> Iterator[None]:
    with ExitStack() as stack:
        if seed % 3 == 0:
            stack.enter_context(mock.patch.multiple(metadata_changes, _WITH_THEIR_DELTA=1, _LATE_AT_ONCE=1))
            stack.enter_context(mock.patch.object(portions, "_MAX_STEPS", 2))
            stack.enter_context(mock.patch.object(alter_partition, "_MAX_CHANGES", 2))
            for module in (partition_log, local_retention):
                stack.enter_context(mock.patch.object(module, "SEGMENTS_AT_ONCE", 1))
        yield
