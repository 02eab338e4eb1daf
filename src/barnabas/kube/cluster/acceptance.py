"""Turns a Kafka resource and its pools into the cluster's next record, or refuses them. Pure."""

import dataclasses
import re
from collections.abc import Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from barnabas.kube.api.objects import GROUP, Object
from barnabas.kube.cluster import checks, names, settings
from barnabas.kube.cluster.members import CONTROLLER, Demand, assign
from barnabas.kube.cluster.record import Layout
from barnabas.kube.cluster.spec import NODE_POOL, Kafka, own_pool
from barnabas.kube.runtime.kinds import Refused
from barnabas.metadata.replication_defaults import ENOUGH_REPLICAS

_IDS: Final = re.compile(r"\s*([0-9]{1,9})(?:\s*-\s*([0-9]{1,9}))?\s*")
_LONGEST_RANGE: Final = 2000


def accept(layout: Layout, kafka: Kafka, pools: Sequence[Object]) -> Layout:
    """Raises `Refused`."""
    before, nodes = layout.record, kafka.spec.kafka
    given = {each.name: (each.spec, each.annotations) for each in map(NODE_POOL.parse, pools)}
    if kafka.annotations.get(checks.ONLY_POOLS) == "enabled":
        if not given:
            raise Refused("InvalidSpec", f"with the annotation {checks.ONLY_POOLS}, the cluster needs a KafkaNodePool")
    elif nodes.replicas is not None or nodes.storage is not None:
        if (own := own_pool(nodes)) is None:
            raise Refused("InvalidSpec", "spec.kafka.replicas and spec.kafka.storage go together")
        if names.OWN_POOL in given:
            raise Refused("InvalidSpec", f"remove spec.kafka.replicas and storage, or the pool {names.OWN_POOL}")
        given[names.OWN_POOL] = own, kafka.annotations
    demands = {
        name: Demand(pool.replicas, frozenset(pool.roles), _ids(notes, "next-node-ids"), _ids(notes, "remove-node-ids"))
        for name, (pool, notes) in given.items()
    }
    members = assign(before.members, demands, has_data=bool(before.members) and before.founder is None)
    used = {each.pool for each in members}
    specs = {name: pool for name, pool in before.pools.items() if name in used}
    specs |= {name: pool for name, (pool, _) in given.items()}
    if lost := used - specs.keys():
        raise Refused("InvalidSpec", f"the cluster has claims of the pool {min(lost)}, so it needs that pool")
    first = next((each.id for each in members if CONTROLLER in each.wanted), None)
    founder = before.founder if before.members else first
    record = replace(before, owner=kafka.uid, spec=kafka.spec, pools=specs, members=members, founder=founder)
    if not before.members:
        record = replace(record, began_small=record.replication_factor < ENOUGH_REPLICAS)
    record = replace(record, live_settings=record.live_settings.union(settings.live(record)))
    layout = dataclasses.replace(layout, record=record)
    if mistakes := list(checks.mistakes(layout, before.pools)):
        raise Refused("InvalidSpec", "; ".join(mistakes))
    return layout


def _ids(annotations: Mapping[str, str], name: str) -> list[int]:
    text = annotations.get(f"{GROUP}/{name}") or annotations.get(f"strimzi.io/{name}") or ""
    found: list[int] = []
    for part in filter(None, text.strip("[] ").split(",")):
        if not (match := _IDS.fullmatch(part)):
            raise Refused("InvalidSpec", f"the annotation {name} must look like [3, 10-19]")
        first, last = int(match[1]), int(match[2] or match[1])
        step = 1 if first <= last else -1
        found += range(first, last + step, step)[: _LONGEST_RANGE - len(found)]
    return found
