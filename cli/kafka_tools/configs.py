"""`kafka-configs`: settings of topics, brokers and groups, and logger levels. `client_configs` handles users, clients
and addresses.
"""

from __future__ import annotations

import re
from argparse import Namespace
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import zip_longest
from typing import Final

from barnabas.cli.failures import UsageError
from barnabas.cli.kafka_tools.client_configs import CLIENT_KINDS, alter, describe
from barnabas.cli.kafka_tools.options import Options, access_of, access_words, good
from barnabas.cli.session import with_admin
from barnabas.client.admin import BROKER, BROKER_LOGGER, GROUP, TOPIC, Admin, ConfigValue

_KINDS: Final[Mapping[str, tuple[str, int]]] = {
    "topics": ("topic", TOPIC),
    "brokers": ("broker", BROKER),
    "groups": ("group", GROUP),
    "broker-loggers": ("logger", BROKER_LOGGER),
}
"""The names of these types in `barnabas` and on the wire."""
_SOURCES: Final[Mapping[str, str]] = {
    "topic": "DYNAMIC_TOPIC_CONFIG",
    "broker": "DYNAMIC_BROKER_CONFIG",
    "broker default": "DYNAMIC_DEFAULT_BROKER_CONFIG",
    "group": "DYNAMIC_GROUP_CONFIG",
    "logger": "DYNAMIC_BROKER_LOGGER_CONFIG",
    "static": "STATIC_BROKER_CONFIG",
    "default": "DEFAULT_CONFIG",
}
_SHORT: Final = {f"--{kind.removesuffix('s')}": kind for kind in (*_KINDS, *CLIENT_KINDS)}
_OUTSIDE_BRACKETS: Final = r",(?=[^\]]*(?:\[|$))"


def configs(arguments: Sequence[str]) -> list[str] | None:
    """The program."""
    options = Options("kafka-configs", "Show and change settings of topics, brokers, groups, users and clients.")
    options.connecting()
    options.actions("--describe", "--alter")
    options.add_argument("--entity-type", action="append", default=[], choices=(*_KINDS, *CLIENT_KINDS))
    options.add_argument("--entity-name", action="append", default=[], metavar="NAME")
    options.add_argument("--entity-default", dest="entity_name", action="append_const", const="")
    for option, kind in _SHORT.items():
        named = partial(_named, kind)
        options.add_argument(option, dest="short", action="append", default=[], type=named, metavar="NAME")
    for kind in ("brokers", *CLIENT_KINDS):
        option = f"--{kind.removesuffix('s')}-defaults"
        options.add_argument(option, dest="short", action="append_const", const=_named(kind, ""))
    options.values("--add-config")
    options.lists("--delete-config")
    options.flags("--all")
    found = options.parse_args(arguments)
    entities = _entities(found)
    added = dict(_added(found.add_config or ""))
    deleted = [each.strip() for text in found.delete_config for each in text.split(",")]
    if entities.keys() <= CLIENT_KINDS.keys():
        work = partial(describe, entities) if found.action == "describe" else partial(alter, entities, added, deleted)
        with_admin(access_of(found), work)
        return None
    [(kind, name)] = entities.items()
    if found.action == "describe":
        with_admin(access_of(found), partial(_describe, kind, name or "", found.all))
        return None
    words = [f"--set={name}={value}" for name, value in added.items()] + [f"--delete={name}" for name in deleted]
    return ["config", "alter", _KINDS[kind][0], name or "default", *words, *access_words(found)]


def _named(kind: str, name: str) -> tuple[str, str]:
    return kind, name


def _entities(found: Namespace) -> dict[str, str | None]:
    """The entity name for each type. An empty name means the defaults; None means every entity with settings."""
    types, names = found.entity_type, found.entity_name
    entities = {**dict(found.short), **dict(zip_longest(types, names))}
    of_clients = entities.keys() <= CLIENT_KINDS.keys()
    if len(names) > len(types) or not entities or (found.action == "alter" and None in entities.values()):
        raise UsageError("name an entity, as in --entity-type topics --entity-name orders")
    if len(entities) > 1 and entities.keys() != {"users", "clients"}:
        raise UsageError("only a user and a client can be named together")
    if not of_clients and not all(entities.values()) and entities != {"brokers": ""}:
        raise UsageError("name one topic, broker or group, as in --entity-type topics --entity-name orders")
    return entities


def _added(text: str) -> Iterator[tuple[str, str]]:
    """`a=1,b=[2,3]`: brackets enclose a value that contains commas."""
    for pair in filter(None, re.split(_OUTSIDE_BRACKETS, text)):
        name, equals, value = pair.partition("=")
        if not equals:
            raise UsageError(f"--add-config: {pair!r} is not name=value")
        yield name.strip(), value.strip().removeprefix("[").removesuffix("]")


async def _describe(kind: str, name: str, every: bool, admin: Admin) -> None:
    word, wire = _KINDS[kind]
    values = good(await admin.describe_configs(wire, [name]))[name]
    shown = values if every else [value for value in values if value.source not in ("default", "static")]
    which = "All" if every else "Dynamic" if name else "Default"
    print(f"{which} configs for {f'{word} {name}' if name else 'brokers in the cluster'} are:")
    for value in shown:
        print(line(value))


def line(value: ConfigValue) -> str:
    """A line for one setting. Kafka's program also lists the values that this one overrides."""
    text = "null" if value.value is None else value.value
    source = _SOURCES.get(value.source, "UNKNOWN")
    synonyms = f"{{{source}:{value.name}={text}}}"
    return f"  {value.name}={text} sensitive={str(value.sensitive).lower()} synonyms={synonyms}"
