"""Runs the group coordinators, and shows their groups and their lag on `/metrics`."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import trio

from barnabas.broker.context import BrokerContext
from barnabas.broker.coordinators.coordinators import Coordinators
from barnabas.broker.coordinators.kinds import group_kind
from barnabas.broker.coordinators.settings import check_assignment_interval
from barnabas.broker.coordinators.statistics import GroupStatistics, add_group_metrics
from barnabas.broker.groups.cut_offsets import CutOffsets
from barnabas.broker.groups.kafka_names import write_groups
from barnabas.broker.groups.lag import GroupLags, add_lag_metrics, consumer_positions, share_positions
from barnabas.broker.groups.share_offsets import ShareOffsets
from barnabas.server.configs.reconfiguration import (
    ASSIGNMENT_INTERVAL,
    SHARE_ASSIGNMENT_INTERVAL,
    STREAMS_ASSIGNMENT_INTERVAL,
    named,
)
from barnabas.server.dashboards.names import KAFKA_NAMES

if TYPE_CHECKING:
    from barnabas.broker.coordinators.share_states import ShareStates
    from barnabas.replicated.groups.machine import GroupCoordinator


def wire_groups(context: BrokerContext) -> Coordinators[GroupCoordinator]:
    """Returns the coordinators that the handlers of groups ask."""
    statistics = GroupStatistics()
    kind = group_kind(context.settings, context.image, context.rng, statistics, context.expiry.at)
    groups = Coordinators(kind, context.replicas, spawn=context.spawn, threads=context.threads)
    context.on_delta(groups.apply_delta)
    for name in (ASSIGNMENT_INTERVAL, SHARE_ASSIGNMENT_INTERVAL, STREAMS_ASSIGNMENT_INTERVAL):
        context.changeable.add(named(name), check_assignment_interval)
    add_group_metrics(context.metrics, groups, statistics)
    return groups


def wire_cut_offsets(context: BrokerContext) -> CutOffsets:
    """Returns the part that moves positions back after a log was cut."""
    cuts = CutOffsets(context.image, context.channels_to_brokers("cuts"))
    context.on_delta(cuts.apply_delta)
    return cuts


def wire_offsets_and_lags(
    context: BrokerContext, groups: Coordinators[GroupCoordinator], states: ShareStates, cuts: CutOffsets
) -> ShareOffsets:
    """Returns the part that connects share groups with their state. The lags of all groups go to `/metrics`."""
    peers = context.channels_to_brokers("lags")
    offsets = ShareOffsets(groups, states, context.image, peers, cuts, context.spawn)
    limit = context.settings.int("barnabas.metrics.max.group.lags")
    lags = partial(GroupLags, cache=context.cache, peers=peers, clock=trio.current_time, max_shown=limit)
    has_kafka_names = context.settings.bool(KAFKA_NAMES)
    positions = partial(consumer_positions, groups, context.cache, context.replicas.wall_clock_ms)
    of_consumers = lags(positions, keeps_partitions=has_kafka_names)
    of_share_groups = lags(partial(share_positions, groups, context.cache, offsets))
    context.while_serving(of_consumers.run)
    context.while_serving(of_share_groups.run)
    add_lag_metrics(context.metrics, of_consumers, of_share_groups)
    if has_kafka_names:
        context.metrics.add_lines(partial(write_groups, groups, of_consumers))
    return offsets
