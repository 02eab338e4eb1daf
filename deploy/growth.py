"""Lets the controllers from `barnabas secure add --controllers` join the running cluster."""

from __future__ import annotations

from barnabas.client.admin import Admin
from barnabas.deploy.secure.plan import Plan
from barnabas.operations.events import Report
from barnabas.operations.membership import join, raise_replicas


async def grow(plan: Plan, admin: Admin, report: Report) -> None:
    """Add them to the quorum, and raise the topics' replicas if the plan says so. It can be repeated."""
    await join(admin, {node.node_id: node.address(1) for node in plan.joining}, report)
    if plan.growth is not None and plan.growth.raises_replicas:
        await raise_replicas(admin, plan.replicas, plan.min_in_sync, report)
