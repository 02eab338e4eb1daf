"""What the parts of a running instance share."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from barnabas.client.cluster import Cluster
from barnabas.client.positions import OffsetAndMetadata
from barnabas.client.producer.producer import Producer
from barnabas.streams.runtime.counts import Counts
from barnabas.streams.runtime.environment import Worker
from barnabas.streams.runtime.group import Group
from barnabas.streams.runtime.restorer import Restorer
from barnabas.streams.runtime.stores import Stores
from barnabas.streams.runtime.topics import Program, Topics
from barnabas.streams.runtime.waiting import Wakeup
from barnabas.streams.state import Store
from barnabas.streams.task.task import Task
from barnabas.streams.topology.topology import SubTopology


class Context(msgspec.Struct, frozen=True, kw_only=True):
    """It lasts from the checks of the topics until the instance stops or starts over."""

    program: Program
    topics: Topics
    cluster: Cluster
    producer: Producer
    """For records outside the transactions."""
    group: Group
    stores: Stores
    restorer: Restorer
    worker: Worker
    clock: Callable[[], float]
    counts: Counts
    wakeup: Wakeup
    """The main loop's."""
    is_paused: Callable[[], bool]

    def new_task(
        self,
        part: SubTopology,
        partition: int,
        stores: Mapping[str, Store[Any, Any]],
        committed: Mapping[str, OffsetAndMetadata],
    ) -> Task:
        """Only the worker may call this, because it runs the user's code."""
        return Task(
            self.program.topology.application,
            part,
            partition,
            stores=stores,
            partition_counts=self.topics.counts,
            committed=committed,
            policies=self.program.policies,
            max_idle=self.program.settings.max_task_idle,
            max_ahead=self.program.settings.max_ahead,
            copartition_check=self.topics.copartition_check,
            timing=self.program.timing_of(part, self.topics.counts),
            edited=self.topics.edited,
            without_none=self.topics.without_none,
            scratch=self.stores.scratch,
            now=self.clock(),
        )
