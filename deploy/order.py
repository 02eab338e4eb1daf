"""Decides the steps of `barnabas secure deploy`, and their order. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from barnabas.deploy.secure.hosts import Host
from barnabas.deploy.secure.plan import Plan
from barnabas.operations.errors import InvalidInput


@dataclass(frozen=True, slots=True)
class Install:
    """A removed broker's host may be dead, so the deployment goes on if it cannot reach that one."""

    folder: str
    host: str
    is_removed: bool = False


@dataclass(frozen=True, slots=True)
class Unregister:
    node: Host
    is_controller: bool


@dataclass(frozen=True, slots=True)
class Grow:
    """The new controllers join. After the last time, the cluster's directory no longer lists them as new."""

    is_last: bool = False


Step = Install | Unregister | Grow


def deployment_steps(plan: Plan, removed: Mapping[Host, bool], only: Sequence[str], directory: Path) -> list[Step]:
    """First the removed brokers, then the new controllers, then the other nodes, and last the hosts of services.

    `removed` says whether each removed broker was a controller. `only` names folders, or is empty for all of them.
    Raises InvalidInput, which names the `directory`.
    """
    known = plan.folders | {node.folder: node.name for node in removed}
    for name in (name for name in only if name not in known):
        raise InvalidInput(f"{directory} has no host {name}. It has: {', '.join(known)}")
    left = {name: host for name, host in known.items() if not only or name in only}
    steps: list[Step] = []
    for node, is_controller in removed.items():
        if node.folder in left:
            steps += [Install(node.folder, left.pop(node.folder), is_removed=True), Unregister(node, is_controller)]
    # With their replicas on the new nodes, the old ones restart without downtime.
    if grows := bool(plan.joining) and all(node.folder in left for node in plan.joining):
        steps += [*(Install(node.folder, left.pop(node.folder)) for node in plan.joining), Grow()]
    steps += [Install(name, host) for name, host in left.items()]
    if grows and not only:
        steps.append(Grow(is_last=True))  # for the topics that were created meanwhile, with the old default
    return steps
