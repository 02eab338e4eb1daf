"""The settings of a registry, under the names that Confluent's registry has for them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final
from urllib.parse import urlsplit

from barnabas.client.authentication.jaas_file import JAAS_FILE, jaas_section
from barnabas.net.addresses import parse_host_port
from barnabas.registry.compatibility import LEVELS
from barnabas.runtime.settings.settings import unknown_setting
from barnabas.service.access.policy import takes_kafka_users
from barnabas.service.settings import Reader, defaults_of, setting
from barnabas.service.sources import OF_LISTENER, OF_PROCESS, Vocabulary

STORE: Final = "kafkastore."
"""The prefix of the settings for connecting to Kafka, as in `kafkastore.security.protocol`."""
SKIP_CORRUPTION: Final = "barnabas.schema.skip.damage.before"
_MIN_ID: Final = "barnabas.schema.min.id"
_ON_LOOPBACK: Final = "127.0.0.1:8081"
_EVERYWHERE: Final = "0.0.0.0:8081"
"""Confluent's default. It applies only with a login, because otherwise anyone could change the schemas."""
_OF_ELECTIONS: Final = ("leader.eligibility", "master.eligibility", "host.name", "inter.instance.", f"{STORE}group.id")
"""The other registries elect one node to write. Here every node writes, so these settings have no effect."""
_SECURITY: Final = (f"{STORE}security.", f"{STORE}ssl.", f"{STORE}sasl.")
_OF_NODES: Final = (*OF_PROCESS, OF_LISTENER, "ssl.")
_CLIENT_AUTH: Final = {"true": "required", "false": "none"}
"""Confluent's registry has these values for `ssl.client.auth`, and Kafka's values for `ssl.client.authentication`."""


@dataclass(frozen=True, slots=True)
class RegistrySettings:
    """Times are in seconds."""

    bootstrap: str
    address: str = _ON_LOOPBACK
    topic: str = setting("Where the schemas are kept.", name=f"{STORE}topic", default="_schemas")
    replication_factor: int = 3
    """Reduced if the cluster has fewer brokers. -1 is the brokers' default, which is never reduced."""
    timeout: float = setting("How long a change may take.", name=f"{STORE}timeout.ms", default=30.0, minimum=1)
    group: str = setting(
        "The transactional id of all nodes.", name="schema.registry.group.id", default="schema-registry"
    )
    level: str = "BACKWARD"
    """The compatibility level where none is set."""
    max_characters: int = setting(
        "The longest schema.", name="barnabas.schema.max.characters", default=1_000_000, minimum=1
    )
    max_references: int = setting("For one schema.", name="barnabas.schema.max.references", default=1000, minimum=0)
    max_connections: int = setting("More are closed.", name="barnabas.http.max.connections", default=1000, minimum=1)
    users_file: str = ""
    """The file with the users' names and passwords. If empty, no login is required."""
    encrypts: bool = False
    """Whether clients connect with TLS."""
    permissions_file: str = setting("Which user may do what.", name="barnabas.http.permissions.file", default="")
    threads: int = setting("For the work on long schemas.", name="barnabas.schema.threads", default=2, minimum=1)
    skips_corruption_before: int = setting(
        "Corrupt batches before this offset are given up.", name=SKIP_CORRUPTION, default=0
    )
    min_id: int = setting("The lowest id for a new schema.", name=_MIN_ID, default=1, minimum=1)
    roles: frozenset[str] | None = None
    """A user needs one of these roles. None: roles have no meaning."""
    has_kafka_login: bool = False
    allowed_hosts: tuple[str, ...] = setting("More host names.", name="barnabas.http.allowed.hosts", default=())
    origins: tuple[str, ...] = setting(
        "Web pages that may make changes.", name="access.control.allow.origin", default=()
    )
    methods: tuple[str, ...] = ()


_DEFAULTS: Final[Mapping[str, str]] = {
    "listeners": f"http://{_ON_LOOPBACK}",
    f"{STORE}bootstrap.servers": "",
    f"{STORE}topic.replication.factor": "3",
    "schema.compatibility.level": "backward",
    "barnabas.http.users.file": "",
    "access.control.allow.methods": "GET,POST,HEAD",
    "authentication.method": "NONE",
    "authentication.realm": "",
    "authentication.roles": "*",
    **defaults_of(RegistrySettings),
}


def read_settings(given: Mapping[str, str]) -> RegistrySettings:
    """Settings from the lines of a file. ValueError names every mistake, one per line."""
    found = {**_DEFAULTS, **given}
    reader = Reader(found)
    mistakes = reader.mistakes
    mistakes += [unknown_setting(name, _DEFAULTS) for name in given if not _has(name)]
    bootstrap = ",".join(each.rpartition("://")[2].strip() for each in found[f"{STORE}bootstrap.servers"].split(","))
    if not bootstrap:
        mistakes.append(f"{STORE}bootstrap.servers is required and is not set")
    level = found["schema.compatibility.level"].upper()
    if level not in LEVELS:
        mistakes.append(f"schema.compatibility.level: {level!r} is none of {', '.join(LEVELS)}")
    address = found["listeners"].strip()
    listener = urlsplit(address if "://" in address else f"http://{address}")
    if listener.scheme not in ("http", "https") or not _is_address(listener.netloc):
        mistakes.append(f"listeners: {found['listeners']!r} is not one address such as {_DEFAULTS['listeners']}")
    try:
        users_file = _users_file(given)
        protocol = given.get(f"{STORE}security.protocol", "")
        has_kafka_login = takes_kafka_users(found["authentication.method"], protocol, has_file=bool(users_file))
    except ValueError as error:
        users_file, has_kafka_login = "", False
        mistakes.append(str(error))
    roles = frozenset(role.strip() for role in found["authentication.roles"].split(","))
    schemes = {each.strip().rpartition("://")[0].upper() for each in found[f"{STORE}bootstrap.servers"].split(",")}
    secure = schemes & {"SSL", "SASL_SSL", "SASL_PLAINTEXT"}
    if secure and f"{STORE}security.protocol" not in given:
        mistakes.append(f"{STORE}bootstrap.servers has {min(secure)}://, so set {STORE}security.protocol={min(secure)}")
    if found["barnabas.http.permissions.file"] and not users_file:
        mistakes.append("barnabas.http.permissions.file needs barnabas.http.users.file, which says who the users are")
    replicas = f"{STORE}topic.replication.factor"
    settings = RegistrySettings(
        bootstrap,
        _EVERYWHERE if "listeners" not in given and (users_file or has_kafka_login) else listener.netloc,
        replication_factor=-1 if reader.text(replicas) == "-1" else reader.number(replicas),
        level=level,
        users_file=users_file,
        encrypts=listener.scheme == "https",
        roles=roles if "authentication.roles" in given else None,
        has_kafka_login=has_kafka_login,
        methods=tuple(each.upper() for each in reader.texts("access.control.allow.methods")),
        **reader.declared(RegistrySettings),
    )
    if settings.skips_corruption_before and settings.min_id == 1:
        mistakes.append(f"{SKIP_CORRUPTION} needs {_MIN_ID}, above every id that a lost schema may have had")
    if mistakes:
        raise ValueError("\n".join(mistakes))
    return settings


def _users_file(given: Mapping[str, str]) -> str:
    """Our own setting, or the file that Confluent's settings name through a JAAS file. Empty if there is none."""
    own, realm = given.get("barnabas.http.users.file", ""), given.get("authentication.realm", "").strip()
    method = given.get("authentication.method", "BASIC" if own else "NONE").strip().upper()
    if method == "NONE":
        if own or realm or "authentication.roles" in given:
            raise ValueError("authentication.method must be BASIC, or the registry would let everyone in")
        return ""
    if own or not (realm or "authentication.roles" in given):
        return own
    section = jaas_section(realm)
    if section is None:
        raise ValueError(
            "authentication.method=BASIC needs barnabas.http.users.file, or an authentication.realm that is a section "
            f"of the file that -D{JAAS_FILE} names in SCHEMA_REGISTRY_OPTS"
        )
    first, *others = section.modules
    if others or first.name != "PropertyFileLoginModule" or not first.options.get("file"):
        raise ValueError(f'authentication.realm: {section.place} must have one PropertyFileLoginModule with file="..."')
    return first.options["file"]


def security_of_store(given: Mapping[str, str]) -> dict[str, str]:
    """The settings for connections to Kafka, as Kafka's clients name them."""
    return {name.removeprefix(STORE): value for name, value in given.items() if name.startswith(_SECURITY)}


def node_settings(given: Mapping[str, str]) -> dict[str, str]:
    """The settings that every kind of node has: for logging, HTTP pages, and the listener's TLS."""
    found = {"http.listener": "none"} | {name: value for name, value in given.items() if name.startswith(_OF_NODES)}
    asked = found.pop("ssl.client.authentication", None) or found.get("ssl.client.auth", "none")
    if asked != "none" or "ssl.client.auth" in found:
        found["ssl.client.auth"] = _CLIENT_AUTH.get(asked.lower(), asked.lower())
    if found.pop("ssl.keystore.reload", "true").lower() != "true":
        raise ValueError("ssl.keystore.reload: the registry always takes a renewed keystore; remove this setting")
    return found


def _is_address(text: str) -> bool:
    try:
        parse_host_port(text)
    except ValueError:
        return False
    return True


def _has(name: str) -> bool:
    providers = ("config.providers", f"{STORE}config.providers")
    return name in _DEFAULTS or name.startswith((*providers, *_SECURITY, *_OF_ELECTIONS, *_OF_NODES))


VOCABULARY: Final = Vocabulary("registry", _DEFAULTS, _has, client_prefix=STORE)
