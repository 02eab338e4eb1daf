"""Checks that the settings of a node fit together before anything is touched, and reports every mistake at once.

`settings` and `definitions` check single settings, and `server.settings.rules` checks pairs of numbers. A node that
could not work refuses to start. Otherwise it would report that it is ready, but be useless. Settings that have no
effect, or an unexpected one, are only reported once (`notes`).
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Final

from barnabas.metadata.tiered_topics import check_local_retention
from barnabas.metadata.topic_configs import MIN_INSYNC_REPLICAS, BrokerConfigs
from barnabas.net.addresses import is_loopback, parse_host_port
from barnabas.protocol.errors import WireError
from barnabas.runtime.logging import get_logger
from barnabas.runtime.principal import ANONYMOUS
from barnabas.runtime.settings.endpoints import (
    advertised_listeners,
    controller_listener_names,
    http_address,
    inter_broker_listener,
    listeners,
    security_protocol,
)
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.authorization.setup import CLASS_NAME, SUPER_USERS, authorizer
from barnabas.server.quorum.config import bootstrap_servers
from barnabas.server.settings.log_dirs import log_directories
from barnabas.server.settings.remote_storage import given_location, has_bucket, tiering_warnings
from barnabas.server.settings.roles import Role
from barnabas.server.settings.rules import HEARTBEATS, OF_BOTH_ROLES, OF_BROKERS, UNWISE
from barnabas.server.startup.security_checks import (
    check_controllers_login,
    check_security_at_start,
    check_security_values,
)

_VARIABLE: Final = re.compile(r"\$\{([\w-]+):[^}]*\}")
_VOTER: Final = re.compile(r"([0-9]{1,10})@.+")
_MAP_BYTES: Final = 1 << 20
_BROKERS_CONNECTIONS: Final = 10
_CLIENTS_TRANSACTION_TIMEOUT_MS: Final = 60_000
"""The transaction timeout that producers ask for by default."""


def check_node(settings: Settings, role: Role) -> None:
    """SettingsError names every reason why a node of this role cannot run with these settings."""
    checks: list[Callable[[], object]] = [
        lambda: _check_role(settings, role),
        lambda: settings.int("node.id"),
        lambda: log_directories(settings),
        lambda: advertised_listeners(settings, {}, "localhost"),
        lambda: check_listeners(settings, role),
        lambda: _check_controllers(settings),
        lambda: _check_quorum(settings),
        lambda: _check_voters(settings, role),
        lambda: _raise(_rules_broken(settings, role)),
        lambda: _raise(_security_missing(settings)),
        lambda: check_security_values(settings),
        lambda: check_security_at_start(settings, role),
        lambda: check_controllers_login(settings, is_alone=role != "controller" or _controllers(settings) <= 1),
        lambda: _check_authorizer(settings, role),
        lambda: _check_test_controls(settings),
        lambda: _check_tiering(settings, role),
        lambda: _raise(_nobody_served(settings, role)),
    ]
    mistakes: list[str] = []
    for check in checks:
        try:
            check()
        except SettingsError as error:
            mistakes += error.mistakes
    _raise(dict.fromkeys(mistakes))


def notes(settings: Settings, role: Role) -> Iterator[str]:
    """The settings that have an unexpected effect, or none, on a node of this role."""
    for name, given in settings.given.items():
        if found := _VARIABLE.search(given.text):
            yield (
                f"{given.place}: {name} contains the literal text ${{{found[1]}:...}}: config.providers does not name"
                f" {found[1]}"
            )
    if role != "broker":
        return
    yield from tiering_warnings(settings)
    if settings.is_set(MIN_INSYNC_REPLICAS):
        value = settings.peek(MIN_INSYNC_REPLICAS)
        yield (
            f"{settings.place(MIN_INSYNC_REPLICAS)}: {MIN_INSYNC_REPLICAS} has no effect in a broker's own settings, "
            "as in Apache Kafka with eligible leader replicas; set it for the whole cluster: "
            f"barnabas config alter broker default --set {MIN_INSYNC_REPLICAS}={value}"
        )
    for rule in UNWISE:
        if broken := rule.broken(settings):
            yield broken
    name = "transaction.max.timeout.ms"
    most = settings.peek(name)
    if isinstance(most, int) and most < _CLIENTS_TRANSACTION_TIMEOUT_MS:
        yield (
            f"{settings.place(name)}: {name} ({most}) is less than the {_CLIENTS_TRANSACTION_TIMEOUT_MS} that "
            "producers ask for by default: these are refused"
        )


def warn_of_exposed_names(settings: Settings) -> None:
    if exposes_names(settings):
        get_logger(__name__).warning(
            "http.listener shows the names of topics and groups to other hosts, whatever the ACLs say",
            advice="set barnabas.metrics.password and give it to Prometheus, or listen on 127.0.0.1",
        )


def exposes_names(settings: Settings) -> bool:
    """Whether the node's pages show other hosts the names that its ACLs hide."""
    address = http_address(settings)
    if address is None or is_loopback(parse_host_port(address)[0]):
        return False
    return authorizer(settings) is not None and not settings.optional_str("barnabas.metrics.password")


def _raise(mistakes: Iterator[str] | dict[str, None]) -> None:
    if found := list(mistakes):
        raise SettingsError(found)


def _check_test_controls(settings: Settings) -> None:
    """Test controls must be local, because anyone who reaches them can make all requests fail."""
    name, address = "barnabas.test.controls", http_address(settings)
    if settings.bool(name) and address is not None and not is_loopback(parse_host_port(address)[0]):
        raise SettingsError([f"{settings.place(name)}: {name}: http.listener must be at 127.0.0.1, and not {address}"])


def _check_role(settings: Settings, role: Role) -> None:
    roles = settings.list("process.roles")
    if roles != [role]:
        place, given = settings.place("process.roles"), ",".join(roles) or "nothing"
        raise SettingsError([f"{place}: process.roles must be {role}, the role of this process, and not {given}"])


def check_listeners(settings: Settings, role: Role) -> None:
    """Raise SettingsError if the node lacks a listener that other nodes expect, or does not advertise it."""
    place = settings.place("listeners")
    controllers = controller_listener_names(settings)
    if controllers and not settings.list("listeners"):  # the other role of this process may have them all
        which = f"{'called' if role == 'controller' else 'besides'} {','.join(controllers)}"
        raise SettingsError([f"{place}: listeners: the {role} role needs one {which} (controller.listener.names)"])
    names = [endpoint.name for endpoint in listeners(settings)]
    if role == "broker":
        wanted = [inter_broker_listener(settings)]
        is_named = settings.optional_str("inter.broker.listener.name")
        setting = "inter.broker.listener.name" if is_named else "security.inter.broker.protocol"
        others = [name for name in controllers if name in names]
        if others:
            raise SettingsError([f"{place}: listeners: {others[0]} is a controller's (controller.listener.names)"])
    else:
        wanted, setting = controllers, "controller.listener.names"
    for name in wanted:
        if name not in names:
            raise SettingsError([f"{place}: listeners: none is called {name} ({setting})"])
    if role == "controller" and wanted:
        for name in names:
            if name not in wanted:
                raise SettingsError([f"{place}: listeners: {name} is not a controller's ({setting})"])
    advertised = [endpoint.name for endpoint in advertised_listeners(settings, {}, "localhost")]
    if wanted and wanted[0] not in advertised:
        place = settings.place("advertised.listeners")
        text = f"{wanted[0]} is missing ({setting}), so other nodes could not reach this one"
        raise SettingsError([f"{place}: advertised.listeners: {text}"])


def _check_controllers(settings: Settings) -> None:
    names = controller_listener_names(settings)
    if not names:
        raise SettingsError(["controller.listener.names is required and is not set"])
    place = settings.place("controller.listener.names")
    for name in names:
        if security_protocol(settings, name) is None:
            text = f"{name} is not in listener.security.protocol.map"
            raise SettingsError([f"{place}: controller.listener.names: {text}"])


def _controllers(settings: Settings) -> int:
    """How many controllers the settings name."""
    return len(settings.list("controller.quorum.voters") or settings.list("controller.quorum.bootstrap.servers"))


def _check_quorum(settings: Settings) -> None:
    servers = bootstrap_servers(settings, listener="")
    if not servers:
        raise SettingsError(["controller.quorum.bootstrap.servers is required and is not set"])
    names = ("controller.quorum.bootstrap.servers", "controller.quorum.voters")
    for server in servers:
        if server.port == 0:
            raise SettingsError(
                [f"{settings.place(*names)}: {names[0]}: port 0 cannot be reached; use the controllers' port"]
            )


def _check_voters(settings: Settings, role: Role) -> None:
    name, node_id = "controller.quorum.voters", settings.peek("node.id")
    voters = [(text, _VOTER.fullmatch(text)) for text in settings.list(name)]
    mistakes = [f"{text!r} is not id@host:port" for text, voter in voters if voter is None]
    ids = Counter(int(voter[1]) for _, voter in voters if voter is not None)
    mistakes += [f"{voter} is listed twice" for voter, times in ids.items() if times > 1]
    if ids and not mistakes and (node_id in ids) != (role == "controller"):
        text = "is not among them, though it is a controller" if role == "controller" else "is a broker, not a voter"
        mistakes = [f"node.id {node_id} {text}"]
    _raise(f"{settings.place(name)}: {name}: {mistake}" for mistake in mistakes)


def _rules_broken(settings: Settings, role: Role) -> Iterator[str]:
    rules = [*OF_BOTH_ROLES, *(OF_BROKERS if role == "broker" else ())]
    if role == "broker" and settings.is_set("broker.session.timeout.ms"):
        rules.append(HEARTBEATS)
    for rule in rules:
        if broken := rule.broken(settings):
            yield broken
    size, threads = settings.peek("log.cleaner.dedupe.buffer.size"), settings.peek("log.cleaner.threads")
    if role == "broker" and isinstance(size, int) and isinstance(threads, int) and size <= threads * _MAP_BYTES:
        place = settings.place("log.cleaner.dedupe.buffer.size", "log.cleaner.threads")
        yield (
            f"{place}: log.cleaner.dedupe.buffer.size ({size}) must be more than 1 MB for each of log.cleaner.threads "
            f"({threads})"
        )


def _check_tiering(settings: Settings, role: Role) -> None:
    is_on = role == "broker" and has_bucket(settings)
    given_location(settings, must_work=is_on)
    if is_on:
        try:
            check_local_retention({}, BrokerConfigs({}, {}, {name: each.text for name, each in settings.given.items()}))
        except WireError as error:
            place = settings.place("log.local.retention.ms", "log.local.retention.bytes")
            raise SettingsError([f"{place}: the defaults for topics do not fit: {error.message}"]) from None


def _check_authorizer(settings: Settings, role: Role) -> None:
    """Controllers must authorize each other before they can read the ACLs, or learn that there are none."""
    found = authorizer(settings)
    if found is None or role != "controller" or str(ANONYMOUS) in found.super_users:
        return
    if found.allow_without_acl and len(bootstrap_servers(settings, listener="")) == 1:
        return  # a single controller can read the ACLs by itself
    for name in controller_listener_names(settings):
        protocol = security_protocol(settings, name)
        is_nameless = protocol == "SSL" and settings.of_listener(name, "ssl.client.auth") == "none"
        if protocol == "PLAINTEXT" or is_nameless:
            advice = f"; set listener.name.{name.lower()}.ssl.client.auth=required, and name the nodes there"
            raise SettingsError(
                [
                    f"{settings.place(SUPER_USERS, CLASS_NAME)}: {SUPER_USERS}: {ANONYMOUS} is missing: nodes have no"
                    f" other name on the listener {name} ({protocol}), and could not form a cluster"
                    + (advice if is_nameless else "")
                ]
            )


def _security_missing(settings: Settings) -> Iterator[str]:
    """Security settings that the node cannot honour."""
    name, protocol = "security.inter.broker.protocol", settings.str("security.inter.broker.protocol")
    if settings.is_set(name) and settings.optional_str("inter.broker.listener.name"):
        listener = inter_broker_listener(settings)
        if security_protocol(settings, listener) not in (None, protocol):
            yield (
                f"{settings.place(name)}: {name} ({protocol}) is not the protocol of {listener} "
                "(inter.broker.listener.name); set the listener alone"
            )


def _nobody_served(settings: Settings, role: Role) -> Iterator[str]:
    """Settings that shut out every client."""
    name, overrides = "max.connections.per.ip", "max.connections.per.ip.overrides"
    if settings.int(name) == 0 and not settings.str(overrides):
        yield f"{settings.place(name)}: {name} is 0, and {overrides} lets nobody in: no one could connect"
    for name in ("max.connections", "max.connections.per.ip"):
        if role == "controller" and 0 < settings.int(name) < _BROKERS_CONNECTIONS and not settings.str(overrides):
            yield (
                f"{settings.place(name)}: {name} ({settings.int(name)}) must be at least {_BROKERS_CONNECTIONS} on a "
                "controller: a broker alone has several connections to it"
            )
    name = "group.coordinator.rebalance.protocols"
    if role == "broker" and "classic" not in settings.list(name):
        yield f"{settings.place(name)}: {name}: classic cannot be left out"
