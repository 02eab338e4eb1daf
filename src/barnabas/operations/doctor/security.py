"""Finds listeners that let other machines in without encryption, clusters in which everybody may do everything,
and passwords that should be renewed.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from barnabas.net.addresses import is_loopback
from barnabas.operations.doctor.finding import Examination, Finding, Severity
from barnabas.operations.doctor.remedies import RESTART
from barnabas.operations.wording import listed, named_brokers
from barnabas.runtime.settings.endpoints import (
    ListenerAddress,
    advertised_listeners,
    controller_listener_names,
    listeners,
    security_protocol,
)
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.quorum.config import bootstrap_servers
from barnabas.server.startup.initial_users import OLD, REVEALING

_READ: Final = (
    "listeners",
    "advertised.listeners",
    "listener.security.protocol.map",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
)
_SAME_EVERYWHERE: Final = ("super.users", "allow.everyone.if.no.acl.found", "ssl.principal.mapping.rules")


def check(seen: Examination) -> Iterator[Finding]:
    """All findings about encryption. A cluster that works but can be eavesdropped on gets only a note."""
    yield from _plain_text(seen)
    yield from _permissions(seen)
    yield from _differing(seen)
    yield from _salts(seen)


def _salts(seen: Examination) -> Iterator[Finding]:
    """Users from `barnabas.first.users` of an older release. Only a broker that has the setting can be sure."""
    revealing, old = (
        {user for config in seen.broker_configs.values() for user in (config.get(name) or "").split(",") if user}
        for name in (REVEALING, OLD)
    )
    for users, severity, check_name, problem in (
        (revealing, Severity.WARNING, "revealing-salt", "the SCRAM salt is a hash of the password"),
        (old - revealing, Severity.NOTE, "old-salt", "the SCRAM salt may be a hash of the password"),
    ):
        if users:
            yield Finding(
                severity,
                check_name,
                f"user{'s' if len(users) > 1 else ''} {listed(sorted(users))}",
                problem,
                "older releases made such salts for barnabas.first.users; anyone who can connect gets the salt, and "
                "can test guesses of the password against it",
                f"set the password again, to a new one: `barnabas user set {min(users)}`, with each --mechanism that "
                "`barnabas user list` shows",
                several="users",
            )


def _permissions(seen: Examination) -> Iterator[Finding]:
    """Brokers that check no permissions, though several people may use them."""
    configs = {int(broker): config for broker, config in seen.broker_configs.items() if config.get("listeners")}
    without = [broker for broker, config in configs.items() if not config.get("authorizer.class.name")]
    if any(_is_shared(configs[broker]) for broker in without):
        some = len(without) < len(configs)
        yield Finding(
            Severity.WARNING if some else Severity.NOTE,
            "permissions-for-everybody",
            named_brokers(without),
            "no authorizer here, though others have one" if some else "no authorizer checks who may do what",
            "everybody who can connect may read, write and delete everything, and is an administrator of Connect "
            "workers that take Kafka's users, with their files and config providers",
            "set authorizer.class.name and super.users on all nodes, and grant access with "
            "`barnabas acl allow USER read --topic TOPIC` (docs/operate/security.md)",
            several="brokers",
        )


def _differing(seen: Examination) -> Iterator[Finding]:
    """Find permission settings that differ between brokers."""
    for name in _SAME_EVERYWHERE:
        having: dict[str, list[int]] = {}
        for broker, config in seen.broker_configs.items():
            if config.get("authorizer.class.name"):
                having.setdefault(
                    ";".join(sorted(part.strip() for part in (config.get(name) or "").split(";"))), []
                ).append(int(broker))
        if len(having) > 1:
            fewest = min(having.values(), key=lambda brokers: (len(brokers), brokers))
            yield Finding(
                Severity.WARNING,
                "differing-permissions",
                named_brokers(fewest),
                f"{name} differs from that of the other brokers",
                "a user may do something at one broker and not at another, and nodes may refuse each other",
                f"set the same {name} on all nodes; after each change, {RESTART}",
                several="brokers",
            )


def _is_shared(config: Mapping[str, str | None]) -> bool:
    """Whether other machines can connect to the broker, or its users can log in through a service."""
    try:
        return any(not is_loopback(it.host) or it.protocol.startswith("SASL") for it in listeners(_settings(config)))
    except SettingsError:
        return False


def _plain_text(seen: Examination) -> Iterator[Finding]:
    brokers: dict[int, None] = {}
    addresses: dict[str, None] = {}
    for broker, config in seen.broker_configs.items():
        for address in _open_addresses(config):
            brokers[int(broker)] = None
            addresses[address] = None
    if addresses:
        yield Finding(
            Severity.NOTE,
            "plain-text-listener",
            named_brokers(brokers),
            f"other machines can connect without encryption: {listed(addresses)}",
            "everybody on the network between them can read records and passwords, and change them",
            "let only your own hosts reach these ports, or encrypt the cluster: `barnabas secure init HOST...`",
            several="brokers",
        )


def _open_addresses(config: Mapping[str, str | None]) -> Iterator[str]:
    """The broker's addresses that accept plain text from other machines, and those of its controllers."""
    if not config.get("listeners"):
        return
    try:
        settings = _settings(config)
        found = [endpoint for endpoint in listeners(settings) if not endpoint.protocol.endswith("SSL")]
        for name in controller_listener_names(settings)[:1]:
            protocol = security_protocol(settings, name) or ""
            if not protocol.endswith("SSL"):
                servers = bootstrap_servers(settings, name)
                found += [ListenerAddress(name, server.host, server.port, protocol) for server in servers]
    except SettingsError:
        return
    yield from (str(endpoint) for endpoint in found if not is_loopback(endpoint.host))


def encrypted_ports(config: Mapping[str, str | None]) -> set[int]:
    """The ports of a broker's listeners that speak TLS, as it advertises them."""
    try:
        found = advertised_listeners(_settings(config), {}, "localhost")
    except SettingsError:
        return set()
    return {endpoint.port for endpoint in found if endpoint.protocol.endswith("SSL")}


def _settings(config: Mapping[str, str | None]) -> Settings:
    """Raises SettingsError if a server other than Barnabas has settings that Barnabas would refuse."""
    return Settings.of({name: config[name] for name in _READ if config.get(name)})
