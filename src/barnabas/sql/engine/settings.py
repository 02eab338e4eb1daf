"""The engine's settings, under ksqlDB's names where it has them. A session may override some for its own statements."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from barnabas.client.cluster import Bootstrap
from barnabas.client.errors import ConfigurationError
from barnabas.client.security import SecuritySettings
from barnabas.java import regexes
from barnabas.schemas.change_headers import NO_SECRET, Seals
from barnabas.service.settings import parse
from barnabas.sql.dialect import DIALECT, DIALECTS, Dialect
from barnabas.sql.errors import SqlError, did_you_mean
from barnabas.sql.types.inexact import INEXACT

_STREAMS: Final = "ksql.streams."
WAITS_FOR_INPUT: Final = "barnabas.sql.pull.wait.for.input"
_ALIASES: Final = {
    "ksql.streams.cache.max.bytes.buffering": "ksql.streams.statestore.cache.max.bytes",
    "ksql.streams.compression.type": "ksql.streams.producer.compression.type",
    "ksql.streams.consumer.auto.offset.reset": "ksql.streams.auto.offset.reset",
    "ksql.streams.consumer.session.timeout.ms": "ksql.streams.session.timeout.ms",
    "ksql.streams.replication.factor": "ksql.internal.topic.replicas",
}


class Setting(NamedTuple):
    """`read` raises ValueError, which says what is expected."""

    default: str
    read: Callable[[str], Any]
    meaning: str
    in_session: bool = False


def _matching(pattern: str, expected: str) -> Callable[[str], str]:
    def read(text: str) -> str:
        if not re.fullmatch(pattern, text):
            raise ValueError(expected)
        return text

    return read


def _one_of(*words: str) -> Callable[[str], str]:
    """An empty word stands for a setting that may be left out."""
    read = _matching("|".join(words), "one of " + ", ".join(filter(None, words)))
    return lambda text: read(text.lower())


def _flag(text: str) -> bool:
    return _one_of("true", "false")(text) == "true"


def _number(least: int, highest: int = 2**63 - 1) -> Callable[[str], int]:
    def read(text: str) -> int:
        with suppress(ValueError):
            if least <= (number := int(parse("int", text))) <= highest:
                return number
        raise ValueError(f"a whole number from {least}" + (f" to {highest}" if highest < 2**63 - 1 else " on"))

    return read


def _seconds(least: int = 0) -> Callable[[str], float]:
    """The text is in milliseconds."""
    return lambda text: _number(least, 86_400_000)(text) / 1000


def _replicas(text: str) -> int | None:
    return _number(1, 32767)(text) if text not in ("", "-1") else None


def _limit(text: str) -> int | None:
    return _number(1)(text) if text else None


def _names(text: str) -> list[str]:
    return list(parse("list", text))


def _patterns(text: str) -> re.Pattern[str]:
    try:
        return regexes.compiled("|".join(f"(?:{each})" for each in _names(text)))
    except ValueError as error:
        raise ValueError(f"regular expressions with commas between them ({error})") from None


_TOPIC_PART: Final = _matching(r"[A-Za-z0-9._-]{0,80}", "at most 80 letters, digits, dots, dashes and underscores")
_UNSET_LIMIT: Final = "Unset, it is 10,000, and 1,000 in ksqlDB's dialect."
_INTERNAL_TOPICS: Final = "__.*,_barnabas-.*,_confluent.*,_schemas,connect-configs,connect-offsets,connect-status.*"

SETTINGS: Final = {
    "ksql.service.id": Setting("default_", _TOPIC_PART, "Servers with the same id share their statements and work."),
    DIALECT: Setting(
        "standard", _one_of(*DIALECTS), "With `ksqldb`, a new query gives ksqlDB's results, also the wrong ones.", True
    ),
    "ksql.internal.topic.replicas": Setting(
        "", _replicas, "The replicas of internal topics. By default three, or fewer in a smaller cluster."
    ),
    "ksql.internal.listener": Setting(
        "", str, "`host:port` for pull queries from other servers. By default the REST API's host, and any port."
    ),
    "ksql.advertised.listener": Setting("", str, "Where the other servers reach that listener, if it differs."),
    "barnabas.sql.internal.ssl.certfile": Setting("", str, "A PEM file with a certificate: that listener uses TLS."),
    "barnabas.sql.internal.ssl.keyfile": Setting("", str, "Its key, unless it is in the same file."),
    "barnabas.sql.internal.ssl.cafile": Setting("", str, "The CAs of the other servers' certificates."),
    "ksql.streams.state.dir": Setting(".barnabas/sql", str, "The folder for the state of queries."),
    "ksql.streams.auto.offset.reset": Setting(
        "",
        _one_of("", "earliest", "latest"),
        "Where a new query begins. Unset, a persistent one reads all, and a push query only new rows of streams.",
        True,
    ),
    "ksql.streams.processing.guarantee": Setting(
        "exactly_once_v2",
        _one_of("exactly_once_v2", "exactly_once", "at_least_once"),
        "With `at_least_once`, a crash may repeat results.",
        True,
    ),
    "ksql.streams.commit.interval.ms": Setting("100", _seconds(), "How often a query writes its results.", True),
    "ksql.streams.max.task.idle.ms": Setting(
        "0", _seconds(-1), "How long a join waits for an input that is silent. With -1 it never waits.", True
    ),
    "barnabas.sql.input.keys": Setting(
        "check",
        _one_of("check", "repartition", "trust"),
        "`check` stops a query whose keys are misplaced, `repartition` moves them, and `trust` does neither.",
        True,
    ),
    "barnabas.sql.aggregate.updates": Setting(
        "latest",
        _one_of("latest", "all"),
        "With `all`, a new aggregate writes each update in the order of time, so a stream's join with it is exact.",
        True,
    ),
    "barnabas.sql.max.ahead.ms": Setting(
        "86400000",
        lambda text: _number(1000)(text) / 1000,
        "Windows and joins of streams take no row whose time is further ahead of the clock.",
        True,
    ),
    "barnabas.sql.quiet.after.ms": Setting(
        "60000", _seconds(), "How long a partition without rows keeps the windows of the others open.", True
    ),
    "barnabas.sql.close.after.silence.ms": Setting(
        "",
        lambda text: _seconds()(text) if text else None,
        "After so long without a row, the clock closes the windows and joins of a new query. By default, never.",
        True,
    ),
    "barnabas.sql.wait.for.backlog": Setting(
        "true", _flag, "Whether a new query closes no window until it has read the rows that were there.", True
    ),
    "barnabas.sql.load.tables.first": Setting(
        "false", _flag, "Whether a new join of a stream reads its tables to their ends, and finds latest rows.", True
    ),
    "ksql.streams.statestore.cache.max.bytes": Setting(
        str(16 << 20),
        _number(0, 1 << 30),
        "Each query's memory for state that is not committed yet. With 0, aggregates write every update.",
        True,
    ),
    "barnabas.sql.rocksdb.bytes": Setting(str(16 << 20), _number(1 << 20), "Each query's memory for RocksDB."),
    "ksql.streams.producer.compression.type": Setting(
        "none", _one_of("none", "gzip", "snappy", "lz4", "zstd"), "How queries compress what they write.", True
    ),
    "ksql.streams.num.standby.replicas": Setting("0", _number(0), "Further servers that keep a copy of all state."),
    "ksql.streams.session.timeout.ms": Setting(
        "10000", _seconds(1000), "How long a server may be silent before the others take its work."
    ),
    "ksql.fail.on.deserialization.error": Setting(
        "",
        lambda text: _flag(text) if text else None,
        "Whether a record that cannot be read stops its query. Unset, it does, except in ksqlDB's dialect.",
        True,
    ),
    "ksql.fail.on.production.error": Setting(
        "true", _flag, "Whether a row that the result's topic refuses stops its query.", True
    ),
    "ksql.query.retry.backoff.initial.ms": Setting("1000", _seconds(1), "The pause before a failed query restarts."),
    "ksql.query.retry.backoff.max.ms": Setting("60000", _seconds(1), "That pause doubles up to this."),
    "ksql.query.persistent.active.limit": Setting("200", _number(0), "The most persistent queries."),
    "ksql.max.concurrent.push.queries": Setting(
        "100", _number(0), "The most open push queries, PRINTs and pull queries on streams in one server."
    ),
    "ksql.query.pull.max.concurrent.requests": Setting(
        "1000", _number(0), "The most open pull queries on tables in one server."
    ),
    "ksql.query.pull.enable.standby.reads": Setting(
        "false", _flag, "Whether a standby answers a pull query while the owner cannot.", True
    ),
    "ksql.query.pull.max.allowed.offset.lag": Setting(
        str(2**63 - 1), _number(0), "How far such a standby may be behind.", True
    ),
    "ksql.query.pull.table.scan.enabled": Setting("true", _flag, "Whether a pull query may read a whole table.", True),
    WAITS_FOR_INPUT: Setting(
        "false", _flag, "Whether a pull query first waits for the queries that make its rows to catch up.", True
    ),
    "barnabas.sql.pull.timeout.ms": Setting(
        "15000",
        _seconds(1),
        "How long a pull query waits for that, or for state that moves or is being restored.",
        True,
    ),
    "ksql.server.command.response.timeout.ms": Setting(
        "60000", _seconds(1), "How long a statement may wait for the command topic."
    ),
    "barnabas.sql.statement.max.characters": Setting("262144", _number(1), "The longest statement."),
    "barnabas.sql.statement.max.depth": Setting("100", _number(1, 150), "The deepest nesting in a statement."),
    INEXACT: Setting(
        "refuse",
        _one_of("refuse", "ksqldb"),
        'With `ksqldb`, integers wrap around, unknown text is cast to false, and a NULL map key is `"null"`.',
    ),
    "ksql.functions.value.max.bytes": Setting(str(16 << 20), _number(1), "The largest value that a function may make."),
    "ksql.functions.lambda.timeout.ms": Setting("10000", _seconds(1), "How long the lambdas of one call may run."),
    "ksql.functions.regex.timeout.ms": Setting(
        "1000", _seconds(1), "How long a regular expression may take for a row."
    ),
    "ksql.functions.regex.max.length": Setting("10000", _number(1), "The longest regular expression."),
    "ksql.functions.collect_list.limit": Setting("", _limit, f"The most items in a COLLECT_LIST. {_UNSET_LIMIT}"),
    "ksql.functions.collect_set.limit": Setting("", _limit, f"The most items in a COLLECT_SET. {_UNSET_LIMIT}"),
    "barnabas.sql.distinct.values.limit": Setting(
        "10000", _number(1), "The most different values that HISTOGRAM, ATTR and COUNT_DISTINCT keep for a group."
    ),
    "ksql.assert.topic.default.timeout.ms": Setting("1000", _seconds(), "How long ASSERT TOPIC waits.", True),
    "ksql.assert.schema.default.timeout.ms": Setting("1000", _seconds(), "How long ASSERT SCHEMA waits.", True),
    "ksql.persistence.default.format.key": Setting("KAFKA", str, "The key format if a statement names none.", True),
    "ksql.persistence.default.format.value": Setting("", str, "The value format if a statement names none.", True),
    "ksql.persistence.wrap.single.values": Setting(
        "", _one_of("", "true", "false"), "The default of WRAP_SINGLE_VALUE.", True
    ),
    "ksql.output.topic.name.prefix": Setting("", _TOPIC_PART, "The beginning of the topics that queries name.", True),
    "ksql.variable.substitution.enable": Setting("true", _flag, "Whether `${name}` stands for a variable.", True),
    "ksql.properties.overrides.denylist": Setting("", _names, "The settings that a session may not override."),
    "ksql.hidden.topics": Setting(_INTERNAL_TOPICS, _patterns, "The topics that only SHOW ALL TOPICS lists."),
    "ksql.readonly.topics": Setting(_INTERNAL_TOPICS, _patterns, "The topics that no statement may write or delete."),
    "ksql.authorization.cache.expiry.time.secs": Setting(
        "30", _number(0), "How long a login and its permissions are trusted. More than 5 counts as 5."
    ),
    "ksql.logging.processing.topic.name": Setting(
        "", _TOPIC_PART, "The processing log's topic. By default the service's id and `ksql_processing_log`."
    ),
    "ksql.logging.processing.topic.auto.create": Setting(
        "true", _flag, "Whether to create that topic. If it is missing, entries go only to the server's own log."
    ),
    "ksql.logging.processing.topic.partitions": Setting("1", _number(1, 10_000), "Its partitions."),
    "ksql.logging.processing.topic.replication.factor": Setting("", _replicas, "Its replicas."),
    "ksql.logging.processing.stream.auto.create": Setting(
        "true", _flag, "Whether a new service declares a stream on it."
    ),
    "ksql.logging.processing.stream.name": Setting(
        "KSQL_PROCESSING_LOG", _matching(r"[A-Za-z_]\w*", "a name without quotes"), "That stream's name."
    ),
    "ksql.logging.processing.rows.include": Setting("false", _flag, "Whether entries include the record."),
}
DEFAULTS: Final = {name: setting.default for name, setting in SETTINGS.items()}

FUNCTION_LIMITS: Final = {
    "ksql.functions.value.max.bytes": "value_size",
    "ksql.functions.lambda.timeout.ms": "lambda_seconds",
    "ksql.functions.regex.timeout.ms": "regex_seconds",
    "ksql.functions.regex.max.length": "regex_length",
    "ksql.functions.collect_list.limit": "collect_list",
    "ksql.functions.collect_set.limit": "collect_set",
    "barnabas.sql.distinct.values.limit": "distinct_values",
}
"""The fields of `functions.LIMITS`, which hold for the whole process."""


def full_name(name: str) -> str:
    """Such as `ksql.streams.auto.offset.reset` for `auto.offset.reset`. An unknown name stays as it is."""
    for candidate in (name, _STREAMS + name):
        if _ALIASES.get(candidate, candidate) in SETTINGS:
            return _ALIASES.get(candidate, candidate)
    return name


class Properties:
    """A value for every setting. Raises ValueError for a wrong name or value."""

    def __init__(self, given: Mapping[str, object], base: Properties | None = None) -> None:
        self.given: Final = {full_name(name): _text(value) for name, value in given.items()}
        self.texts: Final[dict[str, str]] = (DEFAULTS if base is None else base.texts) | self.given
        read = {name: _read(name, text) for name, text in (self.texts if base is None else self.given).items()}
        self._values: Final[dict[str, Any]] = read if base is None else base._values | read

    def __getitem__(self, name: str) -> Any:
        return self._values[name]

    @property
    def dialect(self) -> Dialect:
        """That of new queries."""
        return DIALECTS[self[DIALECT]]

    def check_override(self, name: str) -> None:
        """Raises SqlError unless a session may set this property."""
        name = full_name(name)
        if name not in SETTINGS:
            raise SqlError(f"Cannot set a property: {_unknown(name)}")
        if not SETTINGS[name].in_session or name in map(full_name, self["ksql.properties.overrides.denylist"]):
            raise SqlError(f"The property {name} can be set only in the server's settings.")

    def overridden(self, given: Mapping[str, object]) -> Properties:
        """With the properties of a session. Raises SqlError."""
        for name in given:
            self.check_override(name)
        try:
            return Properties(given, self)
        except ValueError as error:
            raise SqlError(f"Cannot set a property: {error}") from None


def _text(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value).strip()


def _unknown(name: str) -> str:
    return f"there is no setting {name:.200}.{did_you_mean(name, SETTINGS) or did_you_mean(_STREAMS + name, SETTINGS)}"


def _read(name: str, text: str) -> Any:
    if name not in SETTINGS:
        raise ValueError(_unknown(name))
    try:
        return SETTINGS[name].read(text)
    except ValueError as error:
        raise ValueError(f"{name} must be {error}, not {text!r:.200}.") from None


@dataclass(frozen=True)
class Connections:
    """`registry` has the arguments of `SchemaRegistry`, and `connect` those of `ConnectClient`."""

    bootstrap: Bootstrap
    security: SecuritySettings = field(default_factory=SecuritySettings, repr=False)
    registry: Mapping[str, Any] | None = field(default=None, repr=False)
    connect: Mapping[str, Any] | None = field(default=None, repr=False)
    seals: Seals = NO_SECRET


class EngineSettings:
    """`host` is where the REST API listens. Raises ConfigurationError.

    An engine that is no server keeps its catalog in memory, and removes its internal topics when it ends.
    """

    def __init__(
        self,
        connections: Connections,
        properties: Mapping[str, object] | None = None,
        *,
        is_server: bool = True,
        host: str = "127.0.0.1",
    ) -> None:
        self.connections: Final = connections
        self.is_server: Final = is_server
        self.host: Final = host
        try:
            self.properties: Final = Properties(properties or {})
        except ValueError as error:
            raise ConfigurationError(str(error)) from None
        self.service_id: Final[str] = self.properties["ksql.service.id"]
