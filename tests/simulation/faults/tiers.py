"""Crashes at the moments when a broker begins to rely on the bucket. Crashes at random times seldom hit them."""

from __future__ import annotations

from functools import partial
from typing import Final

import trio

from barnabas.broker.tiering import local_retention
from barnabas.broker.tiering.deleted_topics import DeletedTopics
from barnabas.storage.log.partition_log import PartitionLog
from tests.simulation.faults.schedule import Fault, Nemesis

DELETING: Final = (local_retention._sync.__code__, local_retention.delete_expired.__code__)
SKIPPING: Final = (PartitionLog._empty_files.__code__, PartitionLog._write_remote_state.__code__)
NOTING: Final = (DeletedTopics.add.__code__,)

_MAX_CHANGES: Final = 30
_TIMEOUT: Final = 3.0
_AWAY: Final = 3.0
"""Seconds in which leaders delete the segments that a follower needs next."""


async def _crash_within(name, functions, nemesis: Nemesis, *, is_behind=False) -> None:
    """A broker dies a few changes of its disks after one of the functions has begun, often with its machine."""
    node, rng = nemesis.some_node(brokers_only=True), nemesis.rng
    if node is None or not nemesis.may_crash(node):
        return
    power = rng.random() < 0.7 and nemesis.may_lose(node)
    wipes = is_behind and not node.is_controller and rng.random() < 0.5 and nemesis.may_replace(node)
    nemesis.busy.add(node.id)
    if wipes or (power and not nemesis.plan.synced):
        nemesis.weak = node
    try:
        if is_behind:
            await _fall_behind(nemesis, node, wipes)
        changes = rng.randint(0, _MAX_CHANGES)
        nemesis.note(f"{node} dies {changes} changes after it begins {name}")
        node.die_after(changes, since=functions)
        try:
            with trio.move_on_after(_TIMEOUT * nemesis.plan.pace):
                await node.ended.wait()
                nemesis.counts[f"tiers: {'power cuts' if power else 'crashes'} while {name}"] += 1
        finally:
            with trio.CancelScope(shield=True):
                await node.kill()
        if power:
            node.lose_unsynced(rng, nemesis.plan.loss)
        await trio.sleep(nemesis.length())
        await nemesis.start(node)
    finally:
        nemesis.busy.discard(node.id)


async def _fall_behind(nemesis, node, wipes):
    nemesis.note(f"{node} {'gets new disks' if wipes else 'stays away'}")
    with trio.CancelScope(shield=True):
        await node.kill()
    if wipes:
        node.replace_disks(*node.platters)
    else:
        await trio.sleep(_AWAY)
    await nemesis.start(node)


KINDS: dict[str, Fault] = {
    "crash within a local deletion": partial(_crash_within, "deleting local segments", DELETING),
    "crash within a skip": partial(_crash_within, "skipping to the tail", SKIPPING, is_behind=True),
    "crash within a topic's deletion": partial(_crash_within, "noting a deleted topic", NOTING),
}
