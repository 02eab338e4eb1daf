"""The reference of the Python API.

Each page has a table of its classes, methods and functions, which also reads well in the repository. Below the table
stand `:::` lines, which mkdocstrings replaces on the site with signatures and whole docstrings.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from types import ModuleType
from typing import Any, Final

from barnabas import client, connect, delays, frames, streams, testing
from barnabas.client import admin, blocking, schemas
from barnabas.client.admin.delegation_tokens import DelegationToken
from barnabas.client.admin_types import (
    ClockReading,
    GroupMember,
    LogDirectoryDescription,
    LostRecords,
    Refusal,
    ReplicaRepair,
    ReplicaTiers,
    SetAsideLog,
)
from barnabas.client.metadata import Node, PartitionView
from barnabas.client.offsets import ListedOffset
from barnabas.client.producer.receipts import Receipt
from barnabas.client.schemas.rest import BlockingRegistry
from barnabas.connect import driver
from barnabas.operations import api as operations
from barnabas.streams import serdes
from barnabas.testing import containers
from barnabas.testing.processes import Cluster, ClusterNode
from barnabas.testing.running import Kafka
from docgen import markdown

_DETAILS: Final = """\
The site that `make docs` builds shows the signature and the full description of each name below. So does Python's
`help()`."""

OPAQUE: Final = (client.Cluster,)
"""Users only create these and pass them on. Their methods are for the clients."""


@dataclass(frozen=True)
class Page:
    """The page of one module. `objects` are its classes and functions by dotted path, in the order of the page."""

    file: str
    module: ModuleType
    introduction: str
    objects: Mapping[str, Any]

    def text(self) -> str:
        rows = [
            [f"[{markdown.code(name)}](#{path})", markdown.first_sentence(value.__doc__ or "")]
            for name, path, value in self.entries()
        ]
        return markdown.page(
            self.module.__name__,
            "the docstrings",
            self.introduction,
            markdown.table(["name", "summary"], rows),
            _DETAILS,
            *(_directive(path, value) for path, value in self.objects.items()),
        )

    def entries(self) -> Iterator[tuple[str, str, Any]]:
        """Each class, function, method and property on the page: its short name, its path, and the object."""
        for path, value in self.objects.items():
            yield value.__name__, path, value
            if inspect.isclass(value) and not issubclass(value, BaseException) and value not in OPAQUE:
                for name, member in _members(value).items():
                    yield f"{value.__name__}.{name}", f"{path}.{name}", member


def _directive(path: str, value: Any) -> str:
    if value in OPAQUE:
        return f"::: {path}\n    options: {{members: false, inherited_members: false}}"
    return f"::: {path}"


def _members(cls: type) -> dict[str, Any]:
    """The public methods and properties of a class and its bases, in the order of the source."""
    names = [name for base in cls.__mro__ if base.__module__.startswith("barnabas.") for name in vars(base)]
    members = {name: getattr(cls, name) for name in names if not name.startswith("_")}
    return {
        name: member
        for name, member in members.items()
        if inspect.isfunction(member) or inspect.ismethod(member) or isinstance(member, property | cached_property)
    }


def _exported(module: ModuleType) -> list[str]:
    return list(module.__all__)


def _named(module: ModuleType, *names: str) -> dict[str, Any]:
    """These classes and functions under the module's path. Constants are left out."""
    return {f"{module.__name__}.{name}": value for name in names if callable(value := getattr(module, name))}


def _unexported(*classes: type) -> dict[str, Any]:
    """Classes that users get as results, and need not import."""
    return {f"{cls.__module__}.{cls.__name__}": cls for cls in classes}


_ACLS: Final = [name for name in _exported(client) if name.startswith("Acl")]
_OF_CLIENT: Final = [name for name in _exported(client) if name not in (*_exported(admin), *_ACLS)]
_ERRORS: Final = [name for name in _OF_CLIENT if issubclass(getattr(client, name), BaseException)]
_FIRST_OF_STREAMS: Final = ("App", "Stream", "StreamWithKey", "Grouped", "GroupedInWindows", "Table", "WindowedTable")
_FIRST_OF_CONNECT: Final = ("Source", "SourceContext", "Sink", "SinkContext", "Settings", "setting", "SourceRecord")


def _is_error(name: str) -> bool:
    value = getattr(streams, name)
    return inspect.isclass(value) and issubclass(value, BaseException)


PAGES: Final = (
    Page(
        "client.md",
        client,
        "The producer and the consumer for trio, and the errors of all clients.\n"
        "[The client library](../../applications/client.md) has examples.",
        {
            **_named(client, "Producer", "Consumer", *(name for name in _OF_CLIENT if name not in _ERRORS)),
            **_unexported(Receipt),
            **_named(client, "ClientError", *_ERRORS),
        },
    ),
    Page(
        "admin.md",
        admin,
        "The admin client, with its arguments and results. Import the `Acl` classes from `barnabas.client`.\n"
        "[Administer from Python](../../applications/admin.md) has examples.",
        {
            **_named(admin, *_exported(admin)),
            **_named(client, *_ACLS),
            **_unexported(ClockReading, DelegationToken, GroupMember, ListedOffset, LogDirectoryDescription),
            **_unexported(LostRecords, Node, PartitionView, Refusal, ReplicaRepair, ReplicaTiers, SetAsideLog),
        },
    ),
    Page(
        "operations.md",
        operations,
        "The doctor, drain, balance, reassignments, offset resets and backups, as the commands run them.\n"
        "[Run operations from Python](../../operate/from-python.md) has examples.",
        _named(operations, *sorted(_exported(operations), key=lambda name: name[0].isupper())),
    ),
    Page(
        "blocking.md",
        blocking,
        "The clients for synchronous code. Their arguments, results and errors are those of the\n"
        "[trio clients](client.md). [The client guide](../../applications/client.md) has examples.",
        _named(blocking, "Producer", "Consumer", "ShareConsumer", "Admin", "GroupMembership", "Receipt"),
    ),
    Page(
        "schemas.md",
        schemas,
        "The client of a schema registry, and the serializers that use it.\n"
        "[The schema registry](../../applications/schema-registry.md#from-python) has examples.",
        {**_named(schemas, "SchemaRegistry", *_exported(schemas)), **_unexported(BlockingRegistry)},
    ),
    Page(
        "delays.md",
        delays,
        "Waiting records. [Send a record later](../../applications/send-later.md) has examples.",
        _named(delays, "enable", "list_waiting", "cancel", *_exported(delays)),
    ),
    Page(
        "frames.md",
        frames,
        "Topics as Arrow tables. [Topics as DataFrames](../../applications/dataframes.md) has examples.",
        _named(frames, "scan", "Scan", "write", *_exported(frames)),
    ),
    Page(
        "streams.md",
        streams,
        "Stream processing. [Process streams](../../streams/index.md) has examples.",
        {
            **_named(streams, *_FIRST_OF_STREAMS, *sorted(_exported(streams), key=_is_error)),
            **_named(serdes, "avro", "json_schema", "protobuf", "json_of", "window_keys", "session_keys"),
        },
    ),
    Page(
        "connect.md",
        connect,
        "Connectors of your own, and the drivers that test them.\n"
        "[Write a connector](../../connect/own-connectors.md) has examples.",
        {
            **_named(connect, *_FIRST_OF_CONNECT, *_exported(connect)),
            **_named(driver, "SourceDriver", "SinkDriver"),
        },
    ),
    Page(
        "testing.md",
        testing,
        "Clusters for tests. The pytest fixture `barnabas` is a `Kafka`.\n"
        "[Test your application](../../applications/testing.md) has examples.",
        {
            **_named(testing, *_exported(testing)),
            **_unexported(Kafka, Cluster, ClusterNode),
            **_named(containers, "KafkaContainer", "RedpandaContainer"),
        },
    ),
)
