"""Makes new nodes full members of a cluster, and takes a node out for good.

Each step starts by reading the cluster's state, so it can be repeated after an interruption.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from typing import Final

import trio

from barnabas.client.admin import BROKER, TOPIC, Admin
from barnabas.client.errors import BrokerError, raise_first
from barnabas.metadata.setting_values import list_items
from barnabas.operations.balance.moves import elect_preferred
from barnabas.operations.drain import drain
from barnabas.operations.errors import OperationError
from barnabas.operations.events import Notice, Report
from barnabas.operations.reassignment.moves import execute_plan, generate_plan
from barnabas.operations.voters import add_voter, remove_voter
from barnabas.operations.wording import counted, listed_partitions
from barnabas.protocol.errors import ErrorCode
from barnabas.server.listeners.refused_certificates import REFUSED_SERIALS

_MIN_IN_SYNC: Final = "min.insync.replicas"
_SECONDS: Final = 180.0
"""For a node to start or to stop, or for the quorum to accept a change."""
_PAUSE: Final = 0.25


async def join(admin: Admin, controllers: Mapping[int, str], report: Report) -> None:
    """Make these nodes voters, each with its controller's address. They are also brokers."""
    for node, address in controllers.items():
        report(Notice(f"waiting for node {node} to join the quorum", is_warning=False))

        async def is_active(node: int = node) -> bool:
            return await _is_active(admin, node) is True

        await _until(is_active, f"node {node} has not registered. Check that all hosts reach each other's ports")
        if node not in {voter.id for voter in (await admin.describe_quorum()).voters}:
            await add_voter(admin, node, address, _SECONDS)


async def raise_replicas(admin: Admin, factor: int, min_in_sync: int, report: Report) -> None:
    """Give each topic at least `factor` replicas, and then raise min.insync.replicas, also of internal topics."""
    topics = await admin.list_topics()
    if names := [topic.name for topic in topics if topic.replication_factor < factor]:
        report(Notice(f"copying {counted(len(names), 'topic')} to {factor} replicas", is_warning=False))
        brokers = [each.node.id for each in (await admin.describe_cluster()).brokers if not each.fenced]
        planned = (await generate_plan(admin, brokers, names, replication_factor=factor)).target
        # That plan evens out the cluster's leaders, and may leave all those of one topic on the old broker.
        target = {tp: _rotated(sorted(planned[tp]), turn) for turn, tp in enumerate(sorted(planned))}
        raise_first((await execute_plan(admin, target, additional=True, wait=True, report=report)).values())
        await elect_preferred(admin, set(target), report)
    for kind, names in (BROKER, [""]), (TOPIC, [topic.name for topic in topics if topic.internal]):
        for name, values in (await admin.describe_configs(kind, names)).items():
            if isinstance(values, BrokerError):
                raise values
            if next((int(it.value or 1) for it in values if it.name == _MIN_IN_SYNC), 1) < min_in_sync:
                altered = await admin.alter_configs(kind, {name: {_MIN_IN_SYNC: str(min_in_sync)}})
                raise_first(altered.values())


def _rotated(replicas: Sequence[int], turn: int) -> tuple[int, ...]:
    first = turn % len(replicas)
    return (*replicas[first:], *replicas[:first])


async def retire(admin: Admin, node: int, report: Report) -> None:
    """Take the node's replicas and its vote. It may be down, or may never have run."""
    has_replicas = any(node in it.replicas for topic in await admin.list_topics() for it in topic.partitions.values())
    needs_drain = has_replicas or await _is_active(admin, node)
    if needs_drain and (left := (await drain(admin, node, wait=True, report=report)).left):
        raise OperationError(
            f"broker {node} stays, because {listed_partitions(left)} could not leave it. `barnabas doctor` says why"
        )
    if node in {voter.id for voter in (await admin.describe_quorum()).voters}:
        await remove_voter(admin, node, _SECONDS)


async def unregister(admin: Admin, node: int, *, is_controller: bool, refused_serials: Collection[str]) -> None:
    """Waits until the node has stopped. From then on, all nodes refuse the certificates with these serial numbers."""

    async def has_stopped() -> bool:
        return not await _is_active(admin, node)

    await _until(
        has_stopped, f"broker {node} still runs. On its host, run: sudo systemctl disable --now barnabas@server"
    )
    await _refuse_certificates(admin, refused_serials)
    if await _is_active(admin, node) is not None:
        await admin.unregister_broker(node)
    try:
        if is_controller:
            await admin.unregister_controller(node)
    except BrokerError as error:
        if error.code != ErrorCode.CONTROLLER_ID_NOT_REGISTERED:
            raise


async def _refuse_certificates(admin: Admin, serials: Collection[str]) -> None:
    """It sets the whole list, because the previous release stores the setting but cannot append to it."""
    [values] = (await admin.describe_configs(BROKER, [""])).values()
    if isinstance(values, BrokerError):
        raise values
    before = {*list_items(next((it.value or "" for it in values if it.name == REFUSED_SERIALS), ""))}
    if not before.issuperset(serials):
        change = {REFUSED_SERIALS: ",".join(sorted({*before, *serials}))}
        raise_first((await admin.alter_configs(BROKER, {"": change})).values())


async def _is_active(admin: Admin, broker: int) -> bool | None:
    """None if it is not registered."""
    return next((not it.fenced for it in (await admin.describe_cluster()).brokers if it.node.id == broker), None)


async def _until(condition: Callable[[], Awaitable[bool]], otherwise: str) -> None:
    end = trio.current_time() + _SECONDS
    while not await condition():
        if trio.current_time() > end:
            raise OperationError(otherwise)
        await trio.sleep(_PAUSE)
