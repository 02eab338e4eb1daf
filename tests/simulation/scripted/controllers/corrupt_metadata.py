"""A file in one node's metadata folder is corrupt, and nobody makes an administrative call."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, Final

import trio

from barnabas.server.quorum.metadata_log import METADATA_FOLDER, QUORUM_STATE
from barnabas.storage.disk.checkpoint import META_PROPERTIES, MetaProperties
from tests.simulation.scripted.controllers import new_disks
from tests.simulation.scripted.disks.changes.stage import TIMEOUT, Stage, perform
from tests.simulation.scripted.script import until
from tests.simulation.world.cluster import DIRECTORY, Node, Violation

SETTINGS: Final = {**new_disks.SETTINGS, "broker.session.timeout.ms": 3000}
BOTH_ROLES: Final = {"controllers": 3, "both_roles": True}

Damage = Callable[[Node], None]


def root(node: Node) -> dict[str, Any]:
    return node.platters[DIRECTORY].root.names


def directory_id(node: Node) -> bytes:
    return MetaProperties.from_file(bytes(root(node)[META_PROPERTIES].data)).directory_id


def quarantined(node: Node) -> list[str]:
    return [name for name in root(node) if name.startswith(f"{METADATA_FOLDER}.")]


def _files(node: Node, ending: str) -> list[Any]:
    found = sorted(root(node)[METADATA_FOLDER].names.items())
    return [each for name, each in found if name.endswith(ending) and each.data]


def _flip(node: Node, ending: str) -> None:
    for each in _files(node, ending):
        node.platters[DIRECTORY].rot(each, len(each.data) // 2, node._rng)


def segment(node: Node) -> None:
    _flip(node, ".log")


def snapshots(node: Node) -> None:
    _flip(node, ".checkpoint")


def quorum_state(node: Node) -> None:
    _flip(node, QUORUM_STATE)


def bad_block(node: Node) -> None:
    _files(node, ".log")[-1].unreadable = range(1)


def run(script: Callable[[Stage], Awaitable[None]], seed: int, settings: Any = None, **layout: Any) -> None:
    """Each broker has a replica of `orders`, and the only replica of a partition of `alone`."""

    async def prepared(stage: Stage) -> None:
        ids = [node.id for node in stage.cluster.brokers]
        await stage.create("orders", ids)
        await stage.create("alone", *([each] for each in ids))
        await stage.write()
        await stage.until_whole()
        await script(stage)

    perform(seed, prepared, settings=SETTINGS | (settings or {}), **layout)


async def returns(stage: Stage, node: Node, before: bytes) -> None:
    """Start the node. It must serve again with all its records, and vote under another identity than `before`."""
    cluster = stage.cluster
    node.start()
    await stage.until_ready()
    if node.is_controller:
        await until(lambda: new_disks.has_vote(cluster, node), TIMEOUT, f"{node} has not rejoined the quorum")
    check_identity(node, before)
    await stage.until_whole()
    await stage.write()
    await stage.until_whole()
    assert not any(name.endswith("-stray") for name in root(node))


def check_identity(node: Node, before: bytes) -> None:
    if node.is_controller and directory_id(node) == before:
        raise Violation(f"{node} has forgotten its metadata log, and votes under its old identity")


async def heals(stage: Stage, node: Node, damage: Damage) -> None:
    await node.stop()
    before, folder = directory_id(node), root(node)[METADATA_FOLDER]
    damage(node)
    await returns(stage, node, before)
    assert any(root(node)[name] is folder for name in quarantined(node)), "the corrupt folder is not kept"


def each_in_turn(seed: int) -> None:
    """The first node has its turn again, when it is no longer one of the first voters."""

    async def script(stage: Stage) -> None:
        for node in (*stage.cluster.controllers, stage.cluster.controllers[0]):
            await heals(stage, node, segment)

    run(script, seed, **BOTH_ROLES)


async def keeps_its_copy(node: Node) -> str:
    """Start the node, whose log is corrupt. Returns its last words."""
    before = directory_id(node), root(node)[METADATA_FOLDER]
    said = ""
    with trio.move_on_after(4 * TIMEOUT):
        said = await node.start_again()
    if quarantined(node) or (directory_id(node), root(node)[METADATA_FOLDER]) != before:
        raise Violation(f"{node} gives up its metadata log without a living quorum")
    assert "is corrupt" in said, said
    return said


def without_a_quorum(seed: int) -> None:
    """The leader still runs, but its other follower has just died. When that one returns, so does the corrupt node."""

    async def script(stage: Stage) -> None:
        cluster = stage.cluster
        node, other = (each for each in cluster.controllers if each is not cluster.active_controller())
        await node.stop()
        segment(node)
        await other.kill()
        await keeps_its_copy(node)
        before = directory_id(node)
        cluster.nursery.start_soon(start_later, other)
        await returns(stage, node, before)

    async def start_later(node: Node) -> None:
        await trio.sleep(5)
        node.start()

    run(script, seed, **BOTH_ROLES)
