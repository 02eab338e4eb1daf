"""The parts of a broker that its handlers use."""

from __future__ import annotations

import random
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from barnabas.broker.channels.forwarding import Forwarder
from barnabas.broker.client_metrics.service import ClientMetrics
from barnabas.broker.coordinators.coordinators import Coordinators
from barnabas.broker.dynamic_config import ConfigView
from barnabas.broker.groups.late_requests import LateRequests
from barnabas.broker.log_dirs.replica_moves import ReplicaMoves
from barnabas.broker.metadata.cache import MetadataCache
from barnabas.broker.produce.schema_validation import SchemaChecks
from barnabas.broker.replicas.replica_manager import ReplicaManager
from barnabas.broker.topics.auto_creation import AutoTopicCreation
from barnabas.broker.transactions.wiring import Transactions
from barnabas.server.environment import Threads
from barnabas.server.requests.dispatch import Request
from barnabas.server.settings.settings import Settings

if TYPE_CHECKING:
    from barnabas.replicated.groups.machine import GroupCoordinator
    from barnabas.server.audit.log import AuditLog


@dataclass(frozen=True, slots=True)
class BrokerParts:
    """`spawn` runs an async function in the background. For `metadata_log` see `FetchHandler`."""

    settings: Settings
    cluster_id: str
    cache: MetadataCache
    config_view: ConfigView
    replicas: ReplicaManager
    moves: ReplicaMoves
    forwarder: Forwarder
    topic_creation: AutoTopicCreation
    groups: Coordinators[GroupCoordinator]
    late_requests: LateRequests
    transactions: Transactions
    schema_checks: SchemaChecks | None
    client_metrics: ClientMetrics
    lost_leaders: Callable[[], frozenset[int]]
    turns_away: Callable[[Request], bool]
    metadata_log: Callable[[Request], bool]
    rng: random.Random
    spawn: Callable[..., None]
    threads: Threads
    audit: AuditLog | None = None
