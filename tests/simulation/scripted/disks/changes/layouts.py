"""An operator reorders, adds and removes log directories, and moves the metadata log. A node either starts with all its
metadata and records, or refuses and names the directory that has the metadata log.
"""

from __future__ import annotations

import random
from typing import Final

import trio

from barnabas.runtime.failure import NodeFailure
from tests.simulation.scripted.disks.changes.stage import Stage, perform
from tests.simulation.world.cluster import Node, Violation

_FOLDER: Final = "__cluster_metadata-0"
_NAMED: Final = "metadata.log.dir"
_REFUSAL_SECONDS: Final = 5.0


def run(seed: int) -> None:
    """Odd seeds have a single node with both roles. Even seeds change a broker, and then its controller."""
    rng = random.Random(f"{seed}/layouts")

    async def script(stage: Stage) -> None:
        await stage.create("t", [1], [1], [1], [1])
        for node in reversed(stage.cluster.nodes):
            for change in rng.sample(_CHANGES, len(_CHANGES)):
                await stage.write()
                await (node.stop() if rng.random() < 0.5 else node.kill())
                await change(node, rng)
                node.start()
                await stage.until_ready()
                await stage.until_whole()
                _check(node)

    perform(seed, script, brokers=1, directories=2, both_roles=seed % 2 == 1)


async def _reorder(node: Node, _: random.Random) -> None:
    _list(node, _listed(node)[::-1])


async def _add_in_front(node: Node, rng: random.Random) -> None:
    """The operator formats the new disk with the command that began the cluster, or as one that joins."""
    _list(node, ["/front", *_listed(node)])
    node.format(node.cluster.first_voters if rng.random() < 0.5 else None)


async def _name_another(node: Node, _: random.Random) -> None:
    """The operator names a new directory for the metadata log, and moves the log only after a refusal."""
    home = _home(node)
    node.configure({_NAMED: "/named"})
    await _is_refused(node, home)
    _move(node, home, "/named")


async def _drop_home(node: Node, rng: random.Random) -> None:
    """The metadata log moves to a directory of its own, which the settings later forget."""
    home = _home(node)
    node.configure({_NAMED: "/apart"})
    _move(node, home, "/apart")
    node.start()
    await trio.sleep(1.0)
    await node.stop()
    node.configure({_NAMED: None})
    if node.is_controller:
        await _is_refused(node, "/apart")
    _move(node, "/apart", rng.choice(_listed(node)))


_CHANGES: Final = [_reorder, _add_in_front, _name_another, _drop_home]


def _listed(node: Node) -> list[str]:
    return node.settings.list("log.dirs")


def _list(node: Node, paths: list[str]) -> None:
    node.configure({"log.dirs": ",".join(paths)})


def _home(node: Node) -> str:
    homes = [path for path, platter in node.platters.items() if _FOLDER in platter.root.names]
    if len(homes) != 1:
        raise Violation(f"{node} has a metadata log in each of {homes}")
    return homes[0]


def _move(node: Node, source: str, target: str) -> None:
    """What a refusal advises."""
    for name in (_FOLDER, "meta.properties"):
        node.platters[target].root.names[name] = node.platters[source].root.names.pop(name)
    node.format(None)


async def _is_refused(node: Node, home: str) -> None:
    said = "nothing"
    with trio.move_on_after(_REFUSAL_SECONDS):
        said = await node.start_again()
    try:
        node.format(node.cluster.first_voters)
    except NodeFailure as failure:
        if f"is in {home}," in said and f"is in {home}," in str(failure):
            return
    raise Violation(f"{node} does not refuse to start and to format, naming {home}; it says: {said}")


def _check(node: Node) -> None:
    _home(node)
    owners = [platter.root.names.get("meta.properties") for platter in node.platters.values()]
    files = [bytes(owner.data) for owner in owners if owner is not None]
    if len(set(files)) < len(files):
        raise Violation(f"two directories of {node} have one id")
