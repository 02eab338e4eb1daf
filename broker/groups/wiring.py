"""Runs the group coordinators, and shows their groups and their lag on `/metrics`."""

from __future__ import annotations

from typing import TYPE_CHECKING

import trio

from barnabas.broker.context import BrokerContext
from barnabas.broker.coordinators.coordinators import Coordinators
from barnabas.broker.coordinators.kinds import group_kind
from barnabas.broker.coordinators.settings import check_assignment_interval
from barnabas.broker.coordinators.statistics import GroupStatistics, add_group_metrics
from barnabas.broker.groups.lag import GroupLags
from barnabas.broker.groups.share_offsets import ShareOffsets
from barnabas.broker.reconfiguration import (
    ASSIGNMENT_INTERVAL,
    SHARE_ASSIGNMENT_INTERVAL,
    STREAMS_ASSIGNMENT_INTERVAL,
    named,
)

if TYPE_CHECKING:
    from barnabas.broker.coordinators.share_states import ShareStates
    from barnabas.replicated.groups.machine import GroupCoordinator


def wire_groups(context: BrokerContext) -> Coordinators[GroupCoordinator]:
    """Returns the coordinators that the handlers of groups ask."""
    statistics = GroupStatistics()
    kind = group_kind(context.settings, context.image, context.rng, statistics)
    groups = Coordinators(kind, context.replicas, spawn=context.spawn, threads=context.threads)
    context.on_delta(groups.apply_delta)
    for name in (ASSIGNMENT_INTERVAL, SHARE_ASSIGNMENT_INTERVAL, STREAMS_ASSIGNMENT_INTERVAL):
        context.changeable.add(named(name), check_assignment_interval)
    add_group_metrics(context.metrics, groups, statistics)

    most = context.settings.int("barnabas.metrics.max.group.lags")
    lags = GroupLags(groups, context.cache, context.channels_to_brokers("lags"), trio.current_time, most)
    context.while_serving(lags.run)
    lags.add_to(context.metrics)
    return groups


def wire_share_offsets(
    context: BrokerContext, groups: Coordinators[GroupCoordinator], states: ShareStates
) -> ShareOffsets:
    """Returns the part that connects share groups with their state."""
    return ShareOffsets(groups, states, context.image, context.channels_to_brokers("share-lags"), context.spawn)
