"""Why a cluster's spec is refused, and which of its fields have no effect. Pure."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from difflib import get_close_matches
from typing import Any, Final

from msgspec import to_builtins

from barnabas.kube.api.difference import quantity
from barnabas.kube.cluster import listeners, names, volumes
from barnabas.kube.cluster.members import BROKER, CONTROLLER
from barnabas.kube.cluster.record import Layout, Record
from barnabas.kube.cluster.settings import MIN_ISR, text_of
from barnabas.kube.cluster.spec import Listener, PoolSpec, Storage, own_pool
from barnabas.kube.cluster.template import idle_rules
from barnabas.operations.features import METADATA_VERSION, metadata_level
from barnabas.runtime.settings.definitions import is_unneeded, node_definitions

ONLY_POOLS: Final = "strimzi.io/node-pools"
"""Strimzi's schema once demanded replicas and storage even beside pools. With this annotation, it ignored them."""
_OWN: Final = re.compile(
    r"(node|broker)\.id|process\.roles|broker\.rack|(metadata\.|cordoned\.)?log\.dirs?|(advertised\.)?listeners"
    r"|listener\..*|http\.listener|inter\.broker\.listener\.name|security\.inter\.broker\.protocol|super\.users"
    r"|controller\.(listener\.names|quorum\.(voters|bootstrap\.servers|auto\.join\.enable))|authorizer\.class\.name"
    r"|ssl\.(keystore\..*|truststore\..*|key\.password|client\.auth|principal\.mapping\.rules)"
    r"|sasl\.enabled\.mechanisms|principal\.builder\.class|barnabas\.(cluster\.id|auto\.format|first\.users|host\.id)"
)
_OPEN: Final = ("config.providers.", "rsm.config.", "rlmm.config.")
_DNS_LABEL: Final = re.compile(r"[a-z]([a-z0-9-]{0,61}[a-z0-9])?")
_WITH_SERVICES: Final = ("cluster-ip", "nodeport", "loadbalancer", "ingress")
_ONLY_FOR: Final[Mapping[str, tuple[str, ...]]] = {
    "host": ("ingress",),
    "hostTemplate": ("ingress",),
    "class": ("ingress", "loadbalancer"),
    "nodePort": ("nodeport", "loadbalancer"),
    "externalTrafficPolicy": ("nodeport", "loadbalancer"),
    "loadBalancerIP": ("loadbalancer",),
    "loadBalancerSourceRanges": ("loadbalancer",),
    "preferredNodePortAddressType": ("nodeport",),
    "useServiceDnsDomain": ("internal", "cluster-ip"),
    "labels": _WITH_SERVICES,
    "annotations": _WITH_SERVICES,
}


def mistakes(layout: Layout, before: Mapping[str, PoolSpec]) -> Iterator[str]:
    record, nodes = layout.record, layout.nodes
    for role in (CONTROLLER, BROKER):
        if not any(role in each.wanted for each in record.members):
            yield f"the cluster needs a {role}: set spec.kafka.replicas, or add a KafkaNodePool with its label"
    for name, pool in record.pools.items():
        in_use = name in before and any(each.pool == name for each in record.members)
        yield from (f"pool {name}: {why}" for why in _storage(pool.storage, before[name].storage if in_use else None))
    yield from _racks(layout)
    for name, value in nodes.config.items():
        yield from (f"spec.kafka.config: {name}: {why}" for why in _setting(name, value))
    yield from _listeners(layout)
    if nodes.metadata_version is not None:
        if metadata_level(nodes.metadata_version) is None:
            yield f"spec.kafka.metadataVersion: {nodes.metadata_version} is not known"
        if METADATA_VERSION in nodes.features:
            yield f"set either spec.kafka.metadataVersion or the feature {METADATA_VERSION}"
    if nodes.move_throttle and (quantity(nodes.move_throttle) or 0) < 1:
        yield "spec.kafka.moveThrottle must be at least 1"
    services = [each["metadata"]["name"] for each in listeners.objects(layout) if each["kind"] == "Service"]
    if unfit := [name for name in (*services, *map(layout.pod_name, record.members)) if not _DNS_LABEL.fullmatch(name)]:
        yield f"{unfit[0]} is no host name: it must begin with a letter, and have no dot and at most 63 characters"


def _listeners(layout: Layout) -> Iterator[str]:
    wanted = layout.nodes.listeners
    taken = [names.HTTP_PORT, "replication", "ctrlplane", *(x for each in wanted for x in (each.name, each.port))]
    yield from (f"spec.kafka.listeners: {each} is taken" for each, times in Counter(taken).items() if times > 1)
    for listener in wanted:
        yield from (f"listener {listener.name}: {why}" for why in _listener(layout, listener))


def _racks(layout: Layout) -> Iterator[str]:
    if variable := layout.nodes.rack_variable:
        for pool, member in {each.pool: each for each in layout.record.brokers}.items():
            container = layout.template(member).kafka_container
            given = [each for each in container.env if each.get("name") == variable] if container else []
            if not any(each.get("value") or each.get("valueFrom") for each in given):
                yield f"pool {pool}: the rack needs the variable {variable} in template.kafkaContainer.env"


def _setting(name: str, value: Any) -> Iterator[str]:
    """References to config providers stay unread: they name the node's files, not the operator's."""
    definition, text = node_definitions().get(name), text_of(value)
    if _OWN.fullmatch(name):
        yield "the operator sets this itself"
    elif name == "barnabas.cores":
        yield "a pod runs one broker, so raise the number of replicas instead"
    elif value is None or isinstance(value, dict):
        yield "needs a string, a number, true or false"
    elif definition is None:
        if not name.startswith(_OPEN) and not is_unneeded(name):
            near = get_close_matches(name, node_definitions(), 1)
            yield "there is no such setting" + (f" (did you mean {near[0]}?)" if near else "")
    elif "${" not in text or name == MIN_ISR:
        try:
            definition.parse(text)
        except ValueError as error:
            yield "is not valid" if definition.secret else str(error)


def _storage(storage: Storage, before: Storage | None) -> Iterator[str]:
    ids = [each.id for each in storage.volumes]
    if (storage.type == "jbod") != bool(ids):
        yield "storage.volumes and the type jbod go together"
        return
    if ids and (beside := sorted(to_builtins(storage).keys() - {"type", "volumes"})):
        yield f"storage.{beside[0]} belongs into each of storage.volumes"
    if None in ids or len(set(ids)) < len(ids):
        yield "each of storage.volumes needs an id of its own"
    disks = volumes.disks(storage)
    yield from (f"the volume {name} needs a size" for name, each in disks.items() if not quantity(each.size))
    if any(each.size_limit not in (None, each.size) for each in disks.values()):
        yield "set either size or sizeLimit"
    if sum(bool(each.kraft_metadata) for each in disks.values()) > 1:
        yield "only one volume can have kraftMetadata"
    if before is None:
        return
    if gone := sorted(volumes.disks(before).keys() - disks):
        yield f"the volume {gone[0]} may hold data and cannot be removed; replace the pool with a new one instead"
    elif volumes.metadata_disk(before) != volumes.metadata_disk(storage):
        yield f"the metadata log is on the volume {volumes.metadata_disk(before)}, so that one needs kraftMetadata"


def _listener(layout: Layout, listener: Listener) -> Iterator[str]:
    given, login = listener.configuration, listener.authentication
    used = {name for part in (given, given.bootstrap, *given.brokers) for name in to_builtins(part)}
    for name in sorted(used & _ONLY_FOR.keys()):
        if listener.type not in _ONLY_FOR[name]:
            yield f"{name} is only for the type {' or '.join(_ONLY_FOR[name])}"
    needs_tls = {
        "the authentication tls": login and login.type == "tls",
        "brokerCertChainAndKey": given.broker_cert_chain_and_key,
        "the type ingress": listener.type == "ingress",
    }
    yield from (f"{what} needs tls: true" for what, needs in needs_tls.items() if needs and not listener.tls)
    if login and login.type != "custom" and (login.sasl or login.listener_config):
        yield "sasl and listenerConfig are only for the authentication custom"
    if login and login.type == "custom" and not login.sasl:
        asks_for_certificate = listener.tls and login.listener_config.get("ssl.client.auth") == "required"
        if not asks_for_certificate:
            yield "the authentication custom needs sasl: true, or TLS with ssl.client.auth: required"
    if listener.type == "ingress":
        doors = (None, *(each for each in layout.record.members if BROKER in each.wanted))
        if not all(listeners.ingress_host(layout, listener, each) for each in doors):
            yield "the type ingress needs bootstrap.host, and hostTemplate or a host for each broker"


def warnings(record: Record) -> Iterator[str]:
    spec, nodes = record.spec, record.spec.kafka
    metrics = f"each node serves /metrics on port {names.HTTP_PORT}, in Kafka's names with barnabas.metrics.kafka.names"
    for name, value, why in (
        ("kafka.version", nodes.version, "the image decides the release"),
        ("kafka.jvmOptions", nodes.jvm_options, "there is no JVM"),
        ("kafka.jmxOptions", nodes.jmx_options, metrics),
        ("kafka.metricsConfig", nodes.metrics_config, metrics),
        ("kafka.logging", nodes.logging, "use the setting barnabas.log.level"),
        ("kafkaExporter", spec.kafka_exporter, metrics),
        ("zookeeper", spec.zookeeper, "the cluster's own controllers keep the metadata"),
        ("entityOperator", spec.entity_operator, "this operator keeps topics and users itself"),
        ("cruiseControl", spec.cruise_control, "use the setting barnabas.balancer.enable"),
    ):
        if value is not None:
            yield f"spec.{name} has no effect: {why}"
    has_own_pool = names.OWN_POOL in record.pools and record.pools[names.OWN_POOL] == own_pool(nodes)
    if (nodes.replicas is not None or nodes.storage is not None) and not has_own_pool:
        yield f"spec.kafka.replicas and storage have no effect with the annotation {ONLY_POOLS}"
    for name in sorted(nodes.config):
        if name not in node_definitions() and is_unneeded(name):
            yield f"spec.kafka.config: {name} has no effect"
    for name, pool in sorted(record.pools.items()):
        pod = pool.template.pod or nodes.template.pod
        if pod and pod.security_context and "fsGroup" not in pod.security_context:
            yield f"pool {name}: without securityContext.fsGroup, most volumes let only root write"
        yield from (f"pool {name}: {why}" for why in idle_rules(pod))
        if pool.jvm_options is not None:
            yield f"pool {name}: jvmOptions has no effect: there is no JVM"
        if "ephemeral" in (pool.storage.type, *(each.type for each in pool.storage.volumes)):
            yield f"pool {name}: an ephemeral volume is a claim that is deleted with its node"
    if (controllers := sum(CONTROLLER in each.wanted for each in record.members)) % 2 == 0:
        yield f"{controllers} controllers survive no more failures than {controllers - 1}"
    has_grown = not record.began_small and record.replication_factor < min(3, len(record.brokers))
    if has_grown and "default.replication.factor" not in nodes.config:
        yield f"default.replication.factor is still {record.replication_factor}, as when the cluster began"
