"""`ALTER QUERY ... WITH (...)`: skip one record, or send those that the query cannot process to a dead-letter topic."""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import Final

from barnabas.client.admin_types import NewTopic
from barnabas.client.errors import BrokerError
from barnabas.client.offsets import required_offsets
from barnabas.protocol.acls import AclOperation
from barnabas.protocol.errors import ErrorCode
from barnabas.service.access.owners import OwnerRights
from barnabas.sql.engine.commands.records import Remedy
from barnabas.sql.engine.commands.state import Persistent, needs_of_owner, topics_of
from barnabas.sql.engine.context import Request
from barnabas.sql.engine.facts import check_writable, describe, partitions_of
from barnabas.sql.engine.stops import DEAD_LETTER_TOPIC, SKIP_RECORD
from barnabas.sql.errors import SqlError
from barnabas.sql.language.statements import MendQuery

_POSITION: Final = re.compile(r"(.+):([0-9]{1,9}):([0-9]{1,18})")


async def remedy_of(request: Request, statement: MendQuery, query: Persistent, reads: Collection[str]) -> Remedy:
    """For a user who may change the query. It `reads` its inputs and its repartition topics."""
    if not query.plan.dialect.stops_at_failures:
        raise SqlError(f"{query.plan.id} is in ksqlDB's dialect, which stops at no record. Create it again.")
    given = {name: str(value) for name, value in statement.properties.items()}
    if given.keys() == {SKIP_RECORD}:
        return await _skipping(request, given[SKIP_RECORD], reads)
    if given.keys() == {DEAD_LETTER_TOPIC}:
        return await _with_dead_letters(request, given[DEAD_LETTER_TOPIC], query)
    raise SqlError(f"ALTER QUERY takes either {SKIP_RECORD} or {DEAD_LETTER_TOPIC}.")


async def _skipping(request: Request, position: str, reads: Collection[str]) -> Remedy:
    """A mistyped offset must not cost a record that is yet to come."""
    if not (parts := _POSITION.fullmatch(position)):
        raise SqlError(f"{SKIP_RECORD} must be 'topic:partition:offset', as SHOW QUERIES gives it.")
    own, tp, offset = request.context.own, (parts[1], int(parts[2])), int(parts[3])
    if tp[0] not in reads:
        raise SqlError(f"The query does not read the topic {tp[0]:.200}.")
    exists = tp in await partitions_of(own, tp[0])
    if not exists or offset >= required_offsets(await own.admin.list_offsets({tp: "latest"}))[tp]:
        raise SqlError(f"The topic {tp[0]} has no such record.")
    return Remedy(skipped=((*tp, offset),))


async def _with_dead_letters(request: Request, topic: str, query: Persistent) -> Remedy:
    link, state, remedy = request.link, request.context.commands.state, Remedy(dead_letters=topic)
    await check_writable(request, topic)
    await link.require(AclOperation.WRITE, [topic])
    await OwnerRights(request.context.supervisor.owners, query.launch.owner).require(needs_of_owner(query.plan, remedy))
    before = [it for source in query.plan.sources for it in state.queries_before(source.topic)]
    if any(topic in topics_of(plan) for plan in (query.plan, *before)):
        raise SqlError(f"The records of {topic} reach the query, or come from it. Give it a topic of its own.")
    if not await describe(link, [topic], with_retention=False):
        outcome = (await link.admin.create_topics([NewTopic(topic, 1, -1, {"retention.ms": "-1"})]))[topic]
        if isinstance(outcome, BrokerError) and outcome.code != ErrorCode.TOPIC_ALREADY_EXISTS:
            raise outcome.again()
    return remedy
