"""An operator's changes as faults of whole runs, under load and beside all other faults."""

from __future__ import annotations

from typing import Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError
from tests.simulation.faults.schedule import Fault, Nemesis

_MAX_DIRECTORIES: Final = 4
_ANSWER_SECONDS: Final = 5.0


async def shuffle_directories(nemesis: Nemesis) -> None:
    """A node restarts with its log directories in another order, perhaps with a new one among them."""
    node, rng = nemesis.some_node(), nemesis.rng
    if node is None or not nemesis.may_crash(node) or not nemesis.may_lose(node):
        return
    nemesis.busy.add(node.id)
    try:
        with trio.CancelScope(shield=True):
            await node.kill()
            paths = node.settings.list("log.dirs")
            is_added = node.is_broker and len(paths) < _MAX_DIRECTORIES and rng.random() < 0.5
            paths = [*paths, f"/added{len(paths)}"] if is_added else paths
            order = ",".join(rng.sample(paths, len(paths)))
            nemesis.note(f"{node} gets log.dirs={order}")
            node.configure({"log.dirs": order})
            if is_added:
                node.format(None)
            nemesis.counts["log directories added" if is_added else "log directories reordered"] += 1
            await nemesis.start(node)
    finally:
        nemesis.busy.discard(node.id)


async def unregister_broker(nemesis: Nemesis) -> None:
    """A broker dies and is unregistered, and then returns with its disks."""
    node = nemesis.some_node(brokers_only=True)
    if node is None or not nemesis.may_crash(node):
        return
    nemesis.busy.add(node.id)
    try:
        await node.kill()
        with trio.move_on_after(_ANSWER_SECONDS):
            try:
                async with nemesis.cluster.client("client-0") as client:
                    await Admin(client).unregister_broker(node.id)
            except ClientError as error:
                nemesis.note(f"{node} may not be unregistered: {error}")
            else:
                nemesis.note(f"{node} is unregistered")
                nemesis.counts["brokers unregistered"] += 1
        await trio.sleep(nemesis.length())
        await nemesis.start(node)
    finally:
        nemesis.busy.discard(node.id)


KINDS: dict[str, Fault] = {"shuffled directories": shuffle_directories, "unregistered broker": unregister_broker}
