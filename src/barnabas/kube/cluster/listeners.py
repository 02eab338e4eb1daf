"""How clients reach a cluster: Services, Ingresses, the network policy, and the addresses that they give. Pure."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final

from barnabas.kube.api.objects import Object
from barnabas.kube.cluster import names
from barnabas.kube.cluster.members import BROKER, Member
from barnabas.kube.cluster.record import Layout
from barnabas.kube.cluster.spec import Address, BrokerDoor, Door, Listener, ListenerStatus
from barnabas.kube.cluster.template import Metadata, ObjectTemplate

_SERVICE_TYPES: Final = {"nodeport": "NodePort", "loadbalancer": "LoadBalancer"}
_ADDRESS_TYPES: Final = ("ExternalDNS", "ExternalIP", "InternalDNS", "InternalIP", "Hostname")
_HTTPS: Final = 443
UNPLACED: Final = "unplaced.invalid"
"""Stands for the address of a machine that is not chosen yet."""


def objects(layout: Layout) -> Iterator[Object]:
    nodes = layout.nodes
    ports = {"replication": names.REPLICATION_PORT}
    ports |= {each.name: each.port for each in nodes.listeners if each.type == "internal"}
    brokers = layout.labels() | {names.role_label(BROKER): "true"}
    metadata = layout.metadata(names.bootstrap_service(layout.name), None, nodes.template.bootstrap_service)
    yield _service(metadata, brokers, ports)
    metadata = layout.metadata(names.nodes_service(layout.name), None, nodes.template.brokers_service)
    headless = _service(metadata, layout.labels(), ports | {"ctrlplane": names.CONTROLLER_PORT})
    # Controllers must find each other before any of them can be ready.
    headless["spec"] |= {"clusterIP": "None", "publishNotReadyAddresses": True}
    yield headless
    if any(each.network_policy_peers for each in nodes.listeners):
        yield _network_policy(layout)
    for listener in nodes.listeners:
        if listener.type != "internal":
            yield from _door_objects(layout, listener, None, brokers)
            for member in layout.record.members:
                if BROKER in member.roles | member.retired:
                    yield from _door_objects(layout, listener, member, layout.labels(member))


def _service(metadata: Object, selector: Mapping[str, str], ports: Mapping[str, int]) -> Object:
    listed = [
        {"name": f"tcp-{name}", "port": port, "targetPort": port, "protocol": "TCP"} for name, port in ports.items()
    ]
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": metadata,
        "spec": {"selector": selector, "ports": listed},
    }


def _door_name(layout: Layout, listener: Listener, member: Member | None) -> str:
    if member is None:
        return f"{layout.name}-kafka-{listener.name}-bootstrap"
    return f"{layout.name}-{member.pool}-{listener.name}-{member.id}"


def _broker_door(listener: Listener, member: Member) -> BrokerDoor:
    doors = listener.configuration.brokers
    return next((each for each in doors if each.broker == member.id), BrokerDoor(broker=member.id))


def _filled(template: str | None, layout: Layout, member: Member) -> str | None:
    return template and template.replace("{nodeId}", str(member.id)).replace("{nodePodName}", layout.pod_name(member))


def _per_broker(layout: Layout, listener: Listener, member: Member) -> ObjectTemplate:
    given = listener.configuration
    labels, annotations = (
        {name: _filled(text, layout, member) or "" for name, text in each.items()}
        for each in (given.per_broker_labels_template, given.per_broker_annotations_template)
    )
    return ObjectTemplate(Metadata(labels=labels, annotations=annotations))


def ingress_host(layout: Layout, listener: Listener, member: Member | None) -> str | None:
    if member is None:
        return listener.configuration.bootstrap.host
    return _broker_door(listener, member).host or _filled(listener.configuration.host_template, layout, member)


def _door_objects(
    layout: Layout, listener: Listener, member: Member | None, selector: Mapping[str, str]
) -> Iterator[Object]:
    given, name = listener.configuration, _door_name(layout, listener, member)
    door: Door = _broker_door(listener, member) if member else given.bootstrap
    template = layout.template(member).per_pod_service if member else layout.nodes.template.external_bootstrap_service
    own = _per_broker(layout, listener, member) if member else None, ObjectTemplate(door)
    metadata = layout.metadata(name, member, template, *own)
    service = _service(metadata, selector, {listener.name: listener.port})
    more = {
        "type": _SERVICE_TYPES.get(listener.type, "ClusterIP"),
        # A broker leads partitions before its probe says so, and while it hands them over.
        "publishNotReadyAddresses": member is not None,
        "externalTrafficPolicy": given.external_traffic_policy,
        "loadBalancerSourceRanges": given.load_balancer_source_ranges,
        "loadBalancerIP": door.load_balancer_ip,
        "loadBalancerClass": listener.type == "loadbalancer" and given.controller_class,
    }
    service["spec"] |= {field: value for field, value in more.items() if value}
    if listener.type == "loadbalancer" and given.allocate_load_balancer_node_ports is not None:
        service["spec"]["allocateLoadBalancerNodePorts"] = given.allocate_load_balancer_node_ports
    if door.node_port:
        service["spec"]["ports"][0]["nodePort"] = door.node_port
    yield service
    if listener.type == "ingress" and (host := ingress_host(layout, listener, member)):
        metadata = layout.metadata(name, member, *own)
        for prefix in ("", "nginx."):
            metadata["annotations"].setdefault(f"{prefix}ingress.kubernetes.io/ssl-passthrough", "true")
        backend = {"service": {"name": name, "port": {"number": listener.port}}}
        rule = {"host": host, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}
        spec: Object = {"rules": [rule], "tls": [{"hosts": [host]}]}
        if given.controller_class:
            spec["ingressClassName"] = given.controller_class
        yield {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}


def _network_policy(layout: Layout) -> Object:
    own = (names.CONTROLLER_PORT, names.REPLICATION_PORT, names.HTTP_PORT)
    rules: list[Object] = [{"ports": [{"port": port} for port in own]}]
    rules += [{"ports": [{"port": each.port}], "from": each.network_policy_peers} for each in layout.nodes.listeners]
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": layout.metadata(f"{layout.name}-network-policy-kafka"),
        "spec": {"podSelector": {"matchLabels": layout.labels()}, "policyTypes": ["Ingress"], "ingress": rules},
    }


@dataclass(frozen=True, slots=True)
class Addresses:
    """`services` are the live ones by name. `machines` has the Kubernetes node of each broker that needs it."""

    layout: Layout
    services: Mapping[str, Object]
    machines: Mapping[int, Object]

    def advertised(self, listener: Listener, member: Member) -> Address | None:
        """None while Kubernetes has not assigned it."""
        door = _broker_door(listener, member)
        template = listener.configuration.advertised_host_template
        host = door.advertised_host or _filled(template, self.layout, member) or self._host(listener, member)
        port = door.advertised_port or self._port(listener, member)
        return Address(host, port) if host and port else None

    def bootstrap(self, listener: Listener) -> list[Address]:
        doors = self.layout.record.brokers if listener.type == "nodeport" else [None]
        hosts = {host for each in doors if (host := self._host(listener, each))} - {UNPLACED}
        port = self._port(listener, None)
        return [Address(host, port) for host in sorted(hosts)] if port else []

    def missing(self) -> Iterator[tuple[Member, str]]:
        for listener in self.layout.nodes.listeners:
            for member in self.layout.record.brokers:
                if BROKER in member.wanted and self.advertised(listener, member) is None:
                    yield member, f"the Service {_door_name(self.layout, listener, member)} has no address yet"

    def status(self) -> list[ListenerStatus]:
        found = {each.name: self.bootstrap(each) for each in self.layout.nodes.listeners}
        return [ListenerStatus(name, ",".join(map(str, each)), each) for name, each in found.items()]

    def certified(self, member: Member) -> list[str]:
        """All names under which a client may reach the node."""
        layout = self.layout
        services = [names.bootstrap_service(layout.name), names.nodes_service(layout.name)]
        hosts = {layout.host(member), f"{layout.host(member)}.{layout.dns_domain}"}
        for listener in layout.nodes.listeners if BROKER in member.roles | member.retired else ():
            hosts.update(listener.configuration.bootstrap.alternative_names)
            hosts.update(each.host for each in (self.advertised(listener, member), *self.bootstrap(listener)) if each)
            if listener.type == "cluster-ip":
                services.append(_door_name(layout, listener, None))
        endings = (
            "",
            f".{layout.namespace}",
            f".{layout.namespace}.svc",
            f".{layout.namespace}.svc.{layout.dns_domain}",
        )
        return sorted((hosts - {UNPLACED}) | {service + ending for service in services for ending in endings})

    def _host(self, listener: Listener, member: Member | None) -> str | None:
        layout, name = self.layout, _door_name(self.layout, listener, member)
        domain = f".{layout.dns_domain}" if listener.configuration.use_service_dns_domain else ""
        match listener.type:
            case "internal":
                return (layout.host(member) if member else names.bootstrap_host(layout.namespace, layout.name)) + domain
            case "cluster-ip":
                return f"{name}.{layout.namespace}.svc{domain}"
            case "ingress":
                return ingress_host(layout, listener, member)
            case "loadbalancer":
                given = self.services.get(name, {}).get("status", {}).get("loadBalancer", {}).get("ingress") or ()
                return next((each.get("hostname") or each.get("ip") for each in given), None)
            case "nodeport":
                machine = self.machines.get(member.id, {}) if member else {}
                known = machine.get("status", {}).get("addresses") or ()
                order = (listener.configuration.preferred_node_port_address_type, *_ADDRESS_TYPES)
                return next((each["address"] for type in order for each in known if each["type"] == type), UNPLACED)

    def _port(self, listener: Listener, member: Member | None) -> int | None:
        if listener.type != "nodeport":
            return _HTTPS if listener.type == "ingress" else listener.port
        service = self.services.get(_door_name(self.layout, listener, member))
        return service["spec"]["ports"][0].get("nodePort") if service else None
