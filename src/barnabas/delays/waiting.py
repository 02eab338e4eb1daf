"""Enables delays for a topic, and lists and cancels its waiting records.

These functions take any `Admin`. Await them, unless it is the blocking one.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field
from functools import partial, wraps
from itertools import islice
from typing import TYPE_CHECKING, Any, Concatenate, Final, ParamSpec, Protocol, TypeVar, cast, overload

import trio

from barnabas.client.admin.admin import Admin
from barnabas.client.admin_types import ConfigValue
from barnabas.client.arguments.rules import optional, text, whole, wrong
from barnabas.client.config_kinds import TOPIC
from barnabas.client.delays.enabling import COMPACTED, create_waiting_topic, enabled_topic
from barnabas.client.delays.records import Header, own_key, schedule_of, target_of, unwrap, waiting_topic
from barnabas.client.either_loop import on_trio
from barnabas.client.errors import BrokerError, TimedOut
from barnabas.client.producer.producer import SupervisedProducer
from barnabas.delays.schedule import Schedule, due_of, offset_of
from barnabas.delays.waiting_log import Stored, WaitingLog

if TYPE_CHECKING:
    from barnabas.client import blocking

P = ParamSpec("P")
T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)

_FOR_MARKERS: Final = 2.0
"""The seconds for which a list waits for transactions that look open."""


class _ForAnyAdmin(Protocol[P, T_co]):
    @overload
    def __call__(self, admin: Admin, *args: P.args, **kwargs: P.kwargs) -> Coroutine[Any, Any, T_co]: ...
    @overload
    def __call__(self, admin: blocking.Admin, *args: P.args, **kwargs: P.kwargs) -> T_co: ...


def _for_any_admin(ask: Callable[Concatenate[Admin, P], Coroutine[Any, Any, T]]) -> _ForAnyAdmin[P, T]:
    """These cannot be methods of `Admin`, because the client does not import this package."""

    @wraps(ask)
    def call(admin: Admin | blocking.Admin, *args: Any, **kwargs: Any) -> Any:
        if isinstance(admin, Admin):
            return ask(admin, *args, **kwargs)
        return admin.call(lambda client: ask(client, *args, **kwargs))

    return cast("_ForAnyAdmin[P, T]", call)


@dataclass(frozen=True, slots=True)
class WaitingRecord:
    """A record that has not reached its `target` yet. `due` and `sent` are in ms since 1970.

    `partition` is the target's, if the sender chose one. `problem` says why a malformed record cannot be forwarded.
    """

    target: str
    due: int
    sent: int
    key: bytes | None
    value: bytes | None
    headers: list[Header]
    partition: int | None
    problem: str | None
    waiting_partition: int
    waiting_offset: int
    _stored_key: bytes = field(repr=False, compare=False)

    @property
    def id(self) -> str:
        """`cancel` takes this in place of a key, for a record that has none."""
        return _id_of(self._stored_key).decode(errors="replace")


@_for_any_admin
async def enable(admin: Admin, target: str) -> bool:
    """Let an existing topic take delayed records. Returns False if it was enabled already. Raises ClientError.

    It creates no ACLs and checks none. On a cluster with ACLs, run `barnabas delayed enable` instead: otherwise senders
    succeed, but the forwarder cannot see their records.

    A waiting topic that exists gets `cleanup.policy=compact`, in case another client has created it by accident.
    """
    topic = waiting_topic(text(target, "target"))
    if await on_trio(partial(create_waiting_topic, admin.cluster, target)):
        return True
    settings = (await admin.describe_configs(TOPIC, [topic]))[topic]
    if not isinstance(settings, BrokerError) and only_compacts(settings):
        return False
    if (error := (await admin.alter_configs(TOPIC, {topic: COMPACTED}))[topic]) is not None:
        raise error
    return False


def only_compacts(settings: list[ConfigValue]) -> bool:
    return any((each.name, each.value) in COMPACTED.items() for each in settings)


@_for_any_admin
async def enabled_targets(admin: Admin) -> list[str]:
    """The topics whose waiting topics this user may see."""
    return [target for topic in await admin.list_topics() if (target := target_of(topic.name))]


@_for_any_admin
async def list_waiting(
    admin: Admin, target: str, *, key: bytes | str | None = None, limit: int | None = None
) -> list[WaitingRecord]:
    """The records that wait for this topic, the earliest first: all, or those with this `key`, and at most `limit`.

    It reads the whole waiting topic. Raises DelaysNotEnabled, and other ClientErrors.
    """
    wants = None if key is None else partial(_has_key, _key_bytes(key))
    limit = optional(whole(0))(limit, "limit")
    return await on_trio(partial(_find, admin, text(target, "target"), wants, limit, is_exact=False))


@_for_any_admin
async def cancel(admin: Admin, target: str, key: bytes | str) -> list[WaitingRecord]:
    """Cancel all waiting records with this key or `id`, and return them. Raises ClientError.

    A record never arrives if this call returns before its time. One that is due earlier may arrive nevertheless.
    The call waits for an open transaction that has such a record, and raises TimedOut if that does not end.
    """
    wants = partial(_has_key, _key_bytes(key))
    records = await on_trio(partial(_find, admin, text(target, "target"), wants, None, is_exact=True))
    await on_trio(partial(_write_tombstones, admin, waiting_topic(target), records))
    return records


def _key_bytes(key: object) -> bytes:
    if not isinstance(key, str | bytes | bytearray | memoryview):
        raise wrong(key, "key", "bytes or a string")
    return key.encode() if isinstance(key, str) else bytes(key)


def _key_of(stored_key: bytes) -> bytes | None:
    """A malformed key stands for itself, so that its record can be cancelled."""
    return stored_key if schedule_of(stored_key) is None else own_key(stored_key)


def _has_key(key: bytes, stored_key: bytes) -> bool:
    return key in stored_key and key in (_key_of(stored_key), _id_of(stored_key))


def _id_of(stored_key: bytes) -> bytes:
    return stored_key if schedule_of(stored_key) is None else b":".join(stored_key.split(b":", 2)[:2])


async def _find(
    admin: Admin, target: str, wants: Callable[[bytes], bool] | None, limit: int | None, *, is_exact: bool
) -> list[WaitingRecord]:
    """A commit returns before its markers are written, so a transaction that looks open may be committed."""
    await admin.cluster.refresh([waiting_topic(target)])  # it may have been deleted and created again
    topic = await enabled_topic(admin.cluster, target)
    found: list[tuple[int, WaitingRecord]] = []
    for number in sorted(topic.partitions):
        waiting = WaitingLog(admin.cluster, (topic.name, number), topic.topic_id)
        schedule, end = Schedule(await waiting.offset("earliest"), wants), await waiting.offset("latest")
        while schedule.position < end:
            await waiting.replay_next(schedule)
        with trio.move_on_after(admin.cluster.request_timeout if is_exact else _FOR_MARKERS):
            while schedule.stable_offset < end:
                await waiting.replay_next(schedule)
        if is_exact and schedule.stable_offset < end:
            raise TimedOut(f"nothing was cancelled: an open transaction has a record for {target} with this key")
        stored = await waiting.read(list(islice(schedule, limit)))
        found += [(entry, _describe(target, number, entry, record)) for entry, record in stored.items()]
    return [record for _, record in sorted(found, key=lambda each: each[0])[:limit]]


def _describe(target: str, number: int, entry: int, stored: Stored) -> WaitingRecord:
    make = partial(WaitingRecord, target, due_of(entry), stored.timestamp, _key_of(stored.key))
    where = number, offset_of(entry), stored.key
    try:
        record = unwrap(stored.key, stored.value, stored.headers)
    except ValueError as error:
        return make(stored.value, stored.headers, None, str(error), *where)
    return make(record.value, list(record.headers), record.partition, None, *where)


async def _write_tombstones(admin: Admin, topic: str, records: list[WaitingRecord]) -> None:
    async with SupervisedProducer[bytes, None](admin.cluster, tracing=False) as producer:
        receipts = [
            await producer.send_soon(topic, None, key=each._stored_key, partition=each.waiting_partition)
            for each in records
        ]
        for receipt in receipts:
            await receipt.wait()
