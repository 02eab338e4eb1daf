"""The settings of a copy's two connectors. Pure.

Each copy has a random mark in the names of its source connector, its topics and its slot. So it shares no offset and no
event with an earlier copy of the same name. `topic.prefix` has no mark: a sink knows a source's table by it, and would
otherwise take the earlier copy's rows for those of another table.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final
from urllib.parse import quote, urlencode

from barnabas.cli.copy.addresses import Address, Side
from barnabas.cli.failures import UsageError

Config = dict[str, str]

NAME: Final = re.compile(r"[a-z0-9][a-z0-9_-]{0,39}")
"""It becomes a part of a slot's name."""
_TRANSFORMS: Final = "org.apache.kafka.connect.transforms"
_OTHER_LOCAL_NAMES: Final = ("localhost.localdomain", "ip6-localhost", "ip6-loopback", "0.0.0.0", "::")
_CONVERTERS: Final = {
    **dict.fromkeys(("key.converter", "value.converter"), "org.apache.kafka.connect.json.JsonConverter"),
    **dict.fromkeys(("key.converter.schemas.enable", "value.converter.schemas.enable"), "true"),
}


def connector_name(copy: str, mark: str, side: Side) -> str:
    return f"{copy}-source-{mark}" if side == "source" else f"{copy}-sink"


def topics_of(copy: str, mark: str) -> str:
    """The beginning of their names, before the first dot."""
    return f"copy-{copy}-{mark}"


def server_of(copy: str) -> str:
    return f"copy-{copy}"


def slot_name(copy: str, mark: str) -> str:
    return f"barnabas_{copy.replace('-', '_')}_{mark}"


def part_of(connector: str, config: Mapping[str, str | None]) -> tuple[str, str, Side] | None:
    """The copy's name and mark, and the connector's side. None if it belongs to no copy."""
    if found := re.fullmatch(r"(.+)-source-([0-9a-f]{8})", connector):
        return (found[1], found[2], "source") if config.get("topic.prefix") == server_of(found[1]) else None
    found = re.match(r"copy-(.+?)-([0-9a-f]{8})\\\.", config.get("topics.regex") or "")
    return (found[1], found[2], "target") if found and connector == f"{found[1]}-sink" else None


@dataclass(frozen=True)
class CopyPlan:
    name: str
    source: Address
    target: Address
    own_user: str
    """For a URL that names none."""
    tables: Sequence[str] = ()
    excluded: Sequence[str] = ()
    overrides: Mapping[Side, Config] = field(default_factory=dict, repr=False)
    passwords: Mapping[Side, str] = field(default_factory=dict, repr=False)

    def __post_init__(self) -> None:
        if not NAME.fullmatch(self.name):
            raise UsageError("a copy's name has up to 40 small letters, digits, hyphens and underscores")
        if self.tables and self.excluded:
            raise UsageError("give --tables or --exclude, and not both")
        if _place(self.source) == _place(self.target):
            raise UsageError("the target is the source itself; give another database")
        for side, settings in self.overrides.items():
            if own := settings.keys() & {"name", "topic.prefix", "topics.regex", "slot.name"}:
                raise UsageError(f"--{side}-set cannot change {min(own)}: the copy is known by it")

    def connectors(self, mark: str) -> dict[Side, Config]:
        prefix = topics_of(self.name, mark)
        configs: dict[Side, Config] = {"source": self._source(prefix, mark), "target": self._sink(prefix)}
        for side, own in configs.items():
            given = self.overrides.get(side, {})
            configs[side] = {"name": connector_name(self.name, mark, side), **own, **_CONVERTERS, **given}
            configs[side]["transforms"] = ",".join(filter(None, (given.get("transforms"), own["transforms"])))
        return configs

    def patterns(self) -> dict[str, str]:
        """The chosen or the excluded tables, by the patterns that match just them."""
        names = (each if "." in each else f"{self._schema}.{each}" for each in self.tables or self.excluded)
        return {_literal(name): name for name in names}

    @property
    def _schema(self) -> str:
        return "public" if self.source.kind == "postgresql" else self.source.path

    def _password(self, side: Side, setting: str) -> Config:
        return {setting: self.passwords[side]} if self.passwords.get(side) else {}

    def _source(self, prefix: str, mark: str) -> Config:
        source = self.source
        config = self._postgres(mark) if source.kind == "postgresql" else self._mysql(mark)
        config["database.hostname"] = source.host
        config["database.port"] = str(_port(source))
        config["database.user"] = source.user or self.own_user
        config |= self._password("source", "database.password")
        if patterns := self.patterns():
            config[f"table.{'include' if self.tables else 'exclude'}.list"] = ",".join(patterns)
        return config | {
            "topic.prefix": server_of(self.name),
            "transforms": "mark",
            "transforms.mark.type": f"{_TRANSFORMS}.RegexRouter",
            "transforms.mark.regex": r"[^.]+\.(.+)",
            "transforms.mark.replacement": f"{prefix}.$1",
            "topic.creation.default.partitions": "1",
            "topic.creation.default.replication.factor": "-1",
            "skipped.operations": "none",
            "snapshot.mode": "when_needed",
        }

    def _postgres(self, mark: str) -> Config:
        return {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "database.dbname": self.source.path,
            **self.source.settings({it: f"database.{it}" for it in ("sslmode", "sslrootcert", "sslcert", "sslkey")}),
            "slot.name": slot_name(self.name, mark),
            "slot.drop.on.reset": "true",
            "publication.name": slot_name(self.name, mark),
            "publication.autocreate.mode": "filtered",
            "publish.via.partition.root": "true",
            "interval.handling.mode": "string",  # a number cannot hold a month
        }

    def _mysql(self, mark: str) -> Config:
        kind = "mysql.MySql" if self.source.kind == "mysql" else "mariadb.MariaDb"
        return {
            "connector.class": f"io.debezium.connector.{kind}Connector",
            "database.include.list": _literal(self.source.path),
            **self.source.settings({"sslmode": "database.ssl.mode", "sslrootcert": "database.ssl.truststore"}),
            "database.server.id": str(int(mark, 16) | 1 << 31),  # people give their servers small numbers
            "include.schema.changes": "false",
            "bigint.unsigned.handling.mode": "precise",
        }

    def _sink(self, prefix: str) -> Config:
        if self.target.kind.startswith("iceberg"):
            config, shortened = self._iceberg(), r"[^.]+\.(.+)"
        else:
            config = self._clickhouse() if self.target.kind == "clickhouse" else self._sql()
            shortened = r"[^.]+\.(?:public\.)?(.+)" if self.source.kind == "postgresql" else self._after_database()
        return {
            **config,
            "topics.regex": rf"{prefix}\..+\..+",
            "transforms": config.get("transforms", "shorten"),
            "transforms.shorten.type": f"{_TRANSFORMS}.RegexRouter",
            "transforms.shorten.regex": shortened,
            "transforms.shorten.replacement": "$1",
            "consumer.override.metadata.max.age.ms": "3000",  # each new table is a new topic
        }

    def _after_database(self) -> str:
        return rf"[^.]+\.(?:[^.]+\.){{{self.source.path.count('.') + 1}}}(.+)"

    def _sql(self) -> Config:
        target, login = self.target, Config()
        if target.kind == "sqlite":
            target.allow(())
            url = f"jdbc:sqlite:{target.path}"
        else:
            names = {it: it for it in ("sslmode", "sslrootcert", "sslcert", "sslkey", "currentSchema")}
            if target.kind != "postgresql":
                names = {"sslmode": "sslMode", "sslrootcert": "serverSslCert"}
            options = urlencode(target.settings(names), safe="/")
            url = f"jdbc:{target.kind}://{target.authority}/{quote(target.path, safe='')}{'?' * bool(options)}{options}"
            login = {"connection.user": target.user or self.own_user, **self._password("target", "connection.password")}
        return {
            "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector",
            "connection.url": url,
            **login,
            "insert.mode": "upsert",
            "pk.mode": "record_key",
            "delete.enabled": "true",
            "auto.create": "true",
        }

    def _clickhouse(self) -> Config:
        target = self.target
        tls = target.settings({"ssl": "ssl", "sslrootcert": "ssl.truststore.location"})
        is_plain = tls.get("ssl", "").lower() == "false" or (not tls and _is_loopback(target.host))
        return {
            "connector.class": "com.clickhouse.kafka.connect.ClickHouseSinkConnector",
            "hostname": target.host,
            "port": str(target.port or (8123 if is_plain else 8443)),
            **tls,
            **({"ssl.truststore.type": "PEM"} if "sslrootcert" in target.options else {}),
            "database": target.path,
            "username": target.user or "default",
            **self._password("target", "password"),
            "debeziumCDCEnabled": "true",
            "auto.create": "true",
        }

    def _iceberg(self) -> Config:
        target = self.target
        if target.kind == "iceberg":
            folder = target.path.rstrip("/")
            catalog = {"type": "jdbc", "uri": f"jdbc:sqlite:{folder}/catalog.db", "warehouse": f"file://{folder}"}
        else:
            uri = f"{target.kind.removeprefix('iceberg+')}://{target.authority}/{quote(target.path, safe='/:')}"
            catalog = {"type": "rest", "uri": uri.rstrip("/")}
            if secret := self.passwords.get("target"):
                catalog |= {"credential": f"{target.user}:{secret}"} if target.user else {"token": secret}
        return {
            "connector.class": "org.apache.iceberg.connect.IcebergSinkConnector",
            **{f"iceberg.catalog.{name}": value for name, value in {**catalog, **target.options}.items()},
            **{f"iceberg.tables.{it}-enabled": "true" for it in ("upsert-mode", "auto-create", "dynamic")},
            "iceberg.tables.route-field": "table",
            "iceberg.control.commit.interval-ms": "60000",
            "iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms": "86400000",
            "iceberg.tables.auto-create-props.write.metadata.delete-after-commit.enabled": "true",
            "transforms": "shorten,route",
            "transforms.route.type": f"{_TRANSFORMS}.InsertField$Value",
            "transforms.route.topic.field": "table",
        }


def _literal(name: str) -> str:
    """A pattern for this name alone, also in its case. It has no comma, which would end an item of a list."""
    escaped = re.sub(r"[^\w\x80-\U0010ffff]", lambda it: r"\." if it[0] == "." else rf"\x{ord(it[0]):02x}", name)
    return f"(?-i:{escaped})"


def _port(address: Address) -> int:
    return address.port or (5432 if address.kind == "postgresql" else 3306)


def _place(address: Address) -> tuple[str, str, int, str]:
    """No name is resolved, because only the worker knows what it means there."""
    host = address.host.removesuffix(".")
    is_local = _is_loopback(host) or host.endswith(".localhost") or host in _OTHER_LOCAL_NAMES
    return address.kind.replace("mariadb", "mysql"), "localhost" if is_local else host, _port(address), address.path


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
