"""A node's settings, in three groups. Pure.

A change of the `fixed` ones restarts the node. Those `at_start` wait for its next start. The `live` ones are in the
cluster's metadata and not in the file, so that removing one brings back the default.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from barnabas.kube.api.objects import labels_of
from barnabas.kube.certificates import names as keys
from barnabas.kube.cluster import names, volumes
from barnabas.kube.cluster.listeners import Addresses
from barnabas.kube.cluster.members import BROKER, CONTROLLER, Member
from barnabas.kube.cluster.record import Layout, Record
from barnabas.kube.cluster.spec import Listener
from barnabas.runtime.settings.definitions import is_unneeded, node_definitions
from barnabas.server.configs.node_configs import FACTORS, dynamic_broker_configs

KEYS_PATH: Final = "/etc/barnabas/keys"
MIN_ISR: Final = "min.insync.replicas"
_READ_AT_START: Final = ("ssl.", "sasl.", "num.recovery.threads.per.data.dir")
_UNSAFE: Final = r"^ |\\|[^ -~\U00010000-\U0010ffff]"


def text_of(value: Any) -> str:
    if isinstance(value, list):
        return ",".join(map(text_of, value))
    if isinstance(value, float) and value.is_integer():
        return str(int(value))
    return str(value).lower() if isinstance(value, bool) else str(value)


def _chosen(record: Record) -> dict[str, str]:
    given = {
        name: text_of(value)
        for name, value in record.spec.kafka.config.items()
        if name in node_definitions() or not is_unneeded(name)
    }
    if record.began_small:
        return given
    found = dict.fromkeys(sorted(FACTORS), str(record.replication_factor)) | given
    for name, topics in (
        (MIN_ISR, ("default", "offsets.topic")),
        ("transaction.state.log.min.isr", ("transaction.state.log",)),
        ("share.coordinator.state.topic.min.isr", ("share.coordinator.state.topic",)),
    ):
        found.setdefault(
            name, "1" if any(found[f"{each}.replication.factor"] in ("1", "2") for each in topics) else "2"
        )
    return found


def live(record: Record) -> dict[str, str]:
    dynamic = dynamic_broker_configs()
    return {
        name: value
        for name, value in _chosen(record).items()
        if name in dynamic and not name.startswith(_READ_AT_START) and "${" not in value
    }


def fixed(addresses: Addresses, member: Member) -> dict[str, str]:
    layout = addresses.layout
    storage, changing = layout.record.pools[member.pool].storage, live(layout.record)
    directories = {name: f"{volumes.mount_path(name)}/kafka-log{member.id}" for name in volumes.disks(storage)}
    found = {name: value for name, value in _chosen(layout.record).items() if name not in changing}
    found |= {
        "node.id": str(member.id),
        "process.roles": ",".join(sorted(member.roles)),
        "barnabas.cluster.id": layout.record.cluster_id,
        "log.dirs": ",".join(directories.values()),
        "metadata.log.dir": directories[volumes.metadata_disk(storage)],
        "http.listener": f":{names.HTTP_PORT}",  # without a host, for both IPv4 and IPv6
        "controller.listener.names": "CONTROLLER",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": f"{KEYS_PATH}/{keys.KEYSTORE}",
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": f"{KEYS_PATH}/{keys.CLUSTER_TRUST}",
    }
    if authorization := layout.nodes.authorization:
        users = [f"User:{each.removeprefix('User:')}" for each in authorization.super_users]
        found["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
        found["super.users"] = ";".join([*keys.super_users(layout.name), *users])
    if BROKER in member.roles:
        found["inter.broker.listener.name"] = "REPLICATION"
        if label := layout.nodes.rack_label:
            machine = addresses.machines.get(member.id)
            found["broker.rack"] = labels_of(machine).get(label, "") if machine else ""
    return found | _listening(addresses, member)


def at_start(layout: Layout, member: Member) -> dict[str, str]:
    """A running node learns of new controllers from the metadata log."""
    controllers = [each for each in layout.record.members if CONTROLLER in each.roles]
    servers = ",".join(f"{layout.host(each)}:{names.CONTROLLER_PORT}" for each in controllers)
    chosen = _chosen(layout.record)
    first = {MIN_ISR: chosen[MIN_ISR]} if CONTROLLER in member.roles and not layout.record.began_small else {}
    return {"controller.quorum.bootstrap.servers": servers, **first}


def _listening(addresses: Addresses, member: Member) -> dict[str, str]:
    layout = addresses.layout
    own = ((CONTROLLER, "CONTROLLER", names.CONTROLLER_PORT), (BROKER, "REPLICATION", names.REPLICATION_PORT))
    ports = {name: port for role, name, port in own if role in member.roles}
    advertised = {name: f"{layout.host(member)}:{port}" for name, port in ports.items()}
    protocols = dict.fromkeys(("CONTROLLER", *ports), "SSL")
    found = {f"listener.name.{name.lower()}.ssl.client.auth": "required" for name in ports}
    for listener in layout.nodes.listeners if BROKER in member.roles else ():
        if address := addresses.advertised(listener, member):
            name = f"{listener.name.upper()}-{listener.port}"
            ports[name], advertised[name], protocols[name] = listener.port, str(address), _protocol(listener)
            found |= {f"listener.name.{name.lower()}.{key}": value for key, value in _of_listener(listener)}
    return found | {
        "listeners": ",".join(f"{name}://:{port}" for name, port in ports.items()),
        "advertised.listeners": ",".join(f"{name}://{address}" for name, address in advertised.items()),
        "listener.security.protocol.map": ",".join(f"{name}:{protocol}" for name, protocol in protocols.items()),
    }


def _protocol(listener: Listener) -> str:
    login = listener.authentication
    prefix = "SASL_" if login and (login.sasl or login.type == "scram-sha-512") else ""
    return prefix + ("SSL" if listener.tls else "PLAINTEXT")


def _of_listener(listener: Listener) -> Iterator[tuple[str, str]]:
    given, login = listener.configuration, listener.authentication
    if given.broker_cert_chain_and_key:
        yield "ssl.keystore.location", f"{KEYS_PATH}/{keys.listener_keystore(listener.name)}"
    if given.max_connections is not None:
        yield "max.connections", str(given.max_connections)
    if given.max_connection_creation_rate is not None:
        yield "max.connection.creation.rate", str(given.max_connection_creation_rate)
    if login is None:
        return
    if login.type == "tls":
        yield "ssl.client.auth", "required"
        yield "ssl.truststore.location", f"{KEYS_PATH}/{keys.CLIENTS_TRUST}"
    elif login.type == "scram-sha-512":
        yield "sasl.enabled.mechanisms", "SCRAM-SHA-512"
    yield from ((name, text_of(value)) for name, value in login.listener_config.items())


def as_file(settings: Mapping[str, str]) -> str:
    """No name or value can begin a line of its own."""
    return "".join(
        f"{re.sub(r'[^A-Za-z0-9._-]', _escape, name)}={re.sub(_UNSAFE, _escape, value)}\n"
        for name, value in sorted(settings.items())
    )


def _escape(match: re.Match[str]) -> str:
    return "".join(f"\\u{unit}" for unit in match[0].encode("utf-16-be").hex(" ", 2).split())
