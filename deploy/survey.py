"""Finds out whether the hosts of a cluster have lost their data, before `barnabas secure deploy` changes any."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from barnabas.deploy.secure.hosts import Host
from barnabas.deploy.secure.plan import Plan
from barnabas.deploy.ssh import Content, Unreachable
from barnabas.operations.errors import OperationError

Look = Callable[[Host], Content]
NEW_CLUSTER: Final = "`barnabas secure deploy --new-cluster`"


def require_bare_hosts(plan: Plan, look: Look) -> None:
    """Raises OperationError unless every node's host is seen to have nothing."""
    for node in plan.nodes:
        content = look(node)
        if content is Content.DATA:
            raise OperationError(
                f"{node.name} has data in its log directories, so nothing was changed. To replace dead hosts, or to "
                "continue a deployment that has stopped, leave out --new-cluster. To give up that data, stop "
                "Barnabas there, and move the data away"
            )
        if content is Content.INSTALLATION:
            raise OperationError(
                f"a node has run on {node.name}, and its log directories are empty, so nothing was changed. Is a disk "
                f"not mounted? If its data is lost, stop Barnabas there, and move {plan.config_directory} away"
            )


def missing_majority(plan: Plan, look: Look) -> str | None:
    """Why the hosts will elect no leader after their installation, for files that can only join a cluster.

    Raises OperationError if no controller has data, because an installation would then stand in a new cluster's way.
    """
    voters = [node for node in plan.controllers if node not in plan.joining]
    empty = [node for node in voters if _is_empty(node, look)]
    if empty == voters:
        raise OperationError(
            f"no controller has data ({_names(empty)}), and this directory's files can only join a cluster that "
            f"runs. Nothing was changed. To begin a new cluster on these hosts, run {NEW_CLUSTER}"
        )
    if len(voters) - len(empty) > len(voters) // 2:
        return None
    return (
        f"the hosts are installed, but they cannot elect a leader, because these controllers had no data: "
        f"{_names(empty)}. Restore the metadata, or empty all hosts and run {NEW_CLUSTER}. See docs/operate/backup.md"
    )


def _is_empty(node: Host, look: Look) -> bool:
    """A host that is down may come back with its data."""
    try:
        return look(node) is not Content.DATA
    except Unreachable:
        return False


def _names(nodes: Sequence[Host]) -> str:
    return ", ".join(node.folder for node in nodes)
