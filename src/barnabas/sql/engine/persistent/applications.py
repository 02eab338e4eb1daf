"""The streams application of a persistent query."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from msgspec.structs import asdict, replace

from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.schemas.change_headers import NO_SECRET, Seals
from barnabas.sql.catalog import QueryPlan
from barnabas.sql.catalog.plans import Read, all_steps
from barnabas.sql.engine.commands.records import Remedy
from barnabas.sql.engine.commands.state import Origin
from barnabas.sql.engine.processing_log import ProcessingLog
from barnabas.sql.engine.settings import Properties
from barnabas.sql.engine.stops import stopping, topic_for_late_rows
from barnabas.sql.errors import SqlError
from barnabas.sql.execution import build
from barnabas.sql.execution.guesses import wheres
from barnabas.streams.app import App
from barnabas.streams.policies import Reported
from barnabas.streams.topology.topology import Topology

KEYS_CURE: Final = "Run SET 'barnabas.sql.input.keys'='repartition';"
_LONGEST_ID: Final = 60
_STATUS_INTERVAL: Final = 15.0
"""Seconds. A change of state is reported at once."""


def application_name(prefix: str, number: int, query_id: str) -> str:
    """The command's number makes it unique, since INSERT INTO may choose the id of a query that has ended."""
    return f"{prefix}query_{number}_{re.sub(r'[^A-Za-z0-9_]', '_', query_id)[:_LONGEST_ID]}"


def application_of(
    name: str,
    plan: QueryPlan,
    properties: Properties,
    registry: SchemaRegistry | None,
    processing_log: ProcessingLog,
    *,
    seals: Seals = NO_SECRET,
    state_dir: str = "",
    replicas: int | None = None,
    topic_configs: dict[str, str] | None = None,
    remedy: Remedy = Remedy(),  # noqa: B008 - it is frozen
) -> App:
    """Raises SqlError and TopologyError."""
    on_undecodable, on_error = processing_log.policies(plan.id, properties, [each.topic for each in plan.sources])
    if plan.dialect.stops_at_failures:
        report = on_error.function if isinstance(on_error, Reported) else lambda error, record: None
        late = topic_for_late_rows(plan, name, remedy.dead_letters)
        on_undecodable = on_error = stopping(
            plan, properties, wheres(plan, registry), report, dead_letters=remedy.dead_letters, late=late
        )
    idle, session = properties["ksql.streams.max.task.idle.ms"], properties["ksql.streams.session.timeout.ms"]
    if idle < 0 and any(isinstance(it, Read) and it.is_loaded_first for it in all_steps(plan.steps)):
        raise SqlError("A negative max.task.idle.ms turns all waiting off, so the query cannot load its tables first.")
    is_exact = properties["ksql.streams.processing.guarantee"] != "at_least_once"
    app = App(
        name,
        on_undecodable=on_undecodable,
        on_error=on_error,
        on_late=on_error,
        on_null=on_error,
        on_future=on_undecodable,
        max_ahead=properties["barnabas.sql.max.ahead.ms"],
        quiet_after=properties["barnabas.sql.quiet.after.ms"],
        wait_for_backlog=properties["barnabas.sql.wait.for.backlog"],
        input_keys=properties["barnabas.sql.input.keys"],
        guarantee="exactly_once" if is_exact else "at_least_once",
        commit_interval=properties["ksql.streams.commit.interval.ms"],
        max_task_idle=None if idle < 0 else idle,
        state_dir=state_dir,
        cache_bytes=max(properties["ksql.streams.statestore.cache.max.bytes"], 1),
        rocksdb_bytes=properties["barnabas.sql.rocksdb.bytes"],
        standbys=properties["ksql.streams.num.standby.replicas"],
        replication_factor=replicas,
        topic_configs=topic_configs or {},
        compression=properties["ksql.streams.producer.compression.type"],
        session_timeout=session,
        close_timeout=session,
        status_interval=_STATUS_INTERVAL,
    )
    build(plan, app, registry, seals, per_commit=properties["ksql.streams.statestore.cache.max.bytes"] > 0)
    return app


def chained(app: App, derived: Mapping[str, Origin]) -> Topology:
    """The topology of a query whose `derived_inputs` are these."""
    keeps_keys = all(it.keeps_keys for it in derived.values())
    for node in app._graph.nodes.values():
        if node.source is not None and node.source.topic in derived:
            node.source = replace(node.source, is_derived=True, **asdict(derived[node.source.topic]))
        elif node.source is not None and node.source.keeps_keys and not keeps_keys:
            node.source = replace(node.source, keeps_keys=False)
    return app.topology()
