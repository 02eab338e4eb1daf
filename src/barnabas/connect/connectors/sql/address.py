"""Reads JDBC URLs, and turns them into the arguments of Python's drivers."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, Literal
from urllib.parse import parse_qsl, unquote

from barnabas import system
from barnabas.connect.api import ConnectError
from barnabas.connect.connectors.database_tls import Tls, tls_for
from barnabas.connect.connectors.libpq import NO_FILE, connect, libpq_tls
from barnabas.connect.connectors.mysql_login import TLS_MODES, log_in
from barnabas.installation import install_command

Dialect = Literal["postgresql", "mariadb", "sqlite"]

_SERVER: Final = re.compile(
    r"jdbc:(?P<kind>postgresql|mariadb|mysql)://(?:(?P<host>\w[\w.-]*)|\[(?P<ipv6>[\da-fA-F:.]+)\])"
    r"(?::(?P<port>\d{1,5}))?/(?P<database>[^?]*)(?:\?(?P<options>.*))?"
)
_SQLITE: Final = "jdbc:sqlite:"
_FILES: Final = ("sslrootcert", "sslcert", "sslkey", "serverSslCert")
ZONE_OPTIONS: Final = ("serverTimezone", "connectionTimeZone")
_VERSION_OPTIONS: Final = ("tlsVersions", "enabledTLSProtocols", "enabledSslProtocolSuites")
_TUNING: Final = (
    "cachePrepStmts",
    "prepStmtCacheSize",
    "prepStmtCacheSqlLimit",
    "useServerPrepStmts",
    "defaultFetchSize",
)
_ANY: Final = ()
_BOOLEAN: Final = ("true", "false")
_OPTIONS: Final[Mapping[Dialect, Mapping[str, tuple[str, ...]]]] = {
    "postgresql": {
        **dict.fromkeys(("user", "password", "currentSchema", "ApplicationName", *_FILES[:3]), _ANY),
        "ssl": _BOOLEAN,
        "sslmode": ("disable", "allow", "prefer", "require", "verify-ca", "verify-full"),
        "stringtype": ("unspecified",),
        "reWriteBatchedInserts": ("true",),
        "tcpKeepAlive": ("true",),
    },
    "mariadb": {
        **dict.fromkeys(
            ("user", "password", "serverSslCert", "connectTimeout", *ZONE_OPTIONS, *_VERSION_OPTIONS, *_TUNING), _ANY
        ),
        **dict.fromkeys(("useSSL", "requireSSL", "verifyServerCertificate"), _BOOLEAN),
        **dict.fromkeys(("useSsl", "trustServerCertificate", "disableSslHostnameVerification"), _BOOLEAN),
        **dict.fromkeys(("useLegacyDatetimeCode", "tinyInt1isBit"), ("false",)),
        "zeroDateTimeBehavior": ("exception", "convert_to_null", "converttonull"),
        **dict.fromkeys(("autoReconnect", "tcpKeepAlive", "useCursorFetch", "nullCatalogMeansCurrent"), ("true",)),
        "sslMode": tuple(TLS_MODES),
        "characterEncoding": ("utf8", "utf-8", "utf8mb4"),
        "useUnicode": ("true",),
        "allowPublicKeyRetrieval": ("true",),
        "rewriteBatchedStatements": ("true",),
    },
}
"""The options of each kind of URL, with their values. Those with one value ask for what the driver always does."""
_CONNECT_SECONDS: Final = 10


def _implied_mode(kind: str, options: Mapping[str, str]) -> str:
    """What the older options ask for. Empty if they choose nothing."""
    uses, requires, verifies = (
        options.get(name, "").lower() for name in ("useSSL", "requireSSL", "verifyServerCertificate")
    )
    uses = uses or options.get("useSsl", "").lower()
    if uses == "false":
        return "disabled"
    if "true" in (uses, requires, verifies):
        if verifies == "false" or (not verifies and options.get("trustServerCertificate", "").lower() == "true"):
            return "preferred" if (kind, requires) == ("mysql", "false") else "required"
        return "verify_ca" if options.get("disableSslHostnameVerification", "").lower() == "true" else "verify_identity"
    return "preferred" if "false" in (requires, verifies) and kind == "mysql" else ""


def _tls_versions(options: Mapping[str, str]) -> list[str]:
    """Python's names for those that the URL allows, the oldest first. Raises ValueError."""
    versions = ["TLSv1.2", "TLSv1.3"]
    for name in filter(options.get, _VERSION_OPTIONS):
        if not (versions := [each for each in versions if each in re.split(r"[,;\s]+", options[name])]):
            raise ValueError(f"the option {name} must have TLSv1.2 or TLSv1.3")
    return [each.replace(".", "_") for each in versions]


@dataclass(frozen=True, slots=True)
class Address:
    """Where a database is. For SQLite, `database` is the file."""

    dialect: Dialect
    database: str
    host: str = ""
    port: int = 0
    options: Mapping[str, str] = field(default_factory=dict, repr=False)
    prefers_tls: bool = True
    """On loopback. MariaDB's driver for Java does not take TLS unasked."""

    @staticmethod
    def parse(url: str, user: str | None = None) -> Address:
        """Raises ValueError, whose text never has the URL: it may hold a password."""
        if url.startswith(_SQLITE):
            file = url.removeprefix(_SQLITE)
            if not file or file.startswith((":", "file:")) or "?" in file or "\0" in file:
                raise ValueError("for SQLite, give a file without options: jdbc:sqlite:shop.db")
            return Address("sqlite", file)
        found = _SERVER.fullmatch(url)
        if found is None or int(found["port"] or 0) > 65535:
            raise ValueError(
                "use jdbc:postgresql://HOST:PORT/DATABASE, the same with mariadb or mysql, or jdbc:sqlite:FILE"
            )
        dialect: Dialect = "postgresql" if found["kind"] == "postgresql" else "mariadb"
        options = dict(parse_qsl(found["options"] or "", keep_blank_values=True))
        for name, value in options.items():
            if (choices := _OPTIONS[dialect].get(name)) is None:
                raise ValueError(f"the option {name} is not supported; these are: {', '.join(_OPTIONS[dialect])}")
            if choices and value.lower() not in choices:
                raise ValueError(f"the option {name} must be {' or '.join(choices)}")
        if dialect == "mariadb":
            options.setdefault("sslMode", _implied_mode(found["kind"], options))
            _tls_versions(options)
            if not re.fullmatch(r"\d{1,9}", options.get("connectTimeout", "0")):
                raise ValueError("the option connectTimeout must be a number of milliseconds")
        port = int(found["port"] or (5432 if dialect == "postgresql" else 3306))
        of_user = user or options.get("user") if dialect == "postgresql" else None
        if not (database := unquote(found["database"]) or of_user):
            raise ValueError("name the database after the slash")
        address = Address(dialect, database, found["host"] or found["ipv6"], port, options, found["kind"] != "mariadb")
        (address._libpq_tls if dialect == "postgresql" else address._mariadb_tls)()
        return address

    def _libpq_tls(self) -> tuple[Tls, dict[str, str]]:
        options = self.options
        mode = options.get("sslmode") or {"true": "verify-full", "false": "prefer"}.get(options.get("ssl", "").lower())
        return libpq_tls(self.host, mode and mode.lower(), options.get("sslrootcert"), "the URL's option sslmode")

    def _mariadb_tls(self) -> Tls:
        return tls_for(
            [self.host],
            TLS_MODES.get(self.options["sslMode"].lower()),
            has_ca=bool(self.options.get("serverSslCert")),
            on_loopback="if offered" if self.prefers_tls else "off",
            way_out="the URL's option sslMode=preferred",
        )

    def files(self) -> Iterator[Path]:
        """The worker's files that a connection opens."""
        if self.dialect == "sqlite":
            yield Path(self.database)
        yield from (Path(self.options[name]) for name in _FILES if name in self.options)

    def connect(self, user: str | None, password: str | None, *, creates: bool) -> Any:
        """A connection of the driver. `creates`: whether a missing SQLite file is made."""
        if self.dialect == "sqlite":
            return self._open_sqlite(creates)
        user, password = user or self.options.get("user", ""), password or self.options.get("password", "")
        try:
            return (self._connect_postgresql if self.dialect == "postgresql" else self._connect_mariadb)(user, password)
        except ModuleNotFoundError as error:
            raise self.missing_driver() from error

    def missing_driver(self) -> ConnectError:
        extra = "postgres" if self.dialect == "postgresql" else "mariadb"
        return ConnectError(f"the driver for this database is missing: {install_command(f'connect-{extra}')}")

    def _open_sqlite(self, creates: bool) -> sqlite3.Connection:
        uri = f"{Path(self.database).resolve().as_uri()}?mode={'rwc' if creates else 'rw'}"
        connection = sqlite3.connect(uri, uri=True, timeout=1.0, isolation_level=None)
        connection.setlimit(sqlite3.SQLITE_LIMIT_ATTACHED, 0)  # a query must not open other files
        connection.execute(system.SQLITE_FULL_SYNC)
        return connection

    def _connect_postgresql(self, user: str, password: str) -> Any:
        from barnabas.connect.connectors.sql.loaders import read_all_times  # noqa: PLC0415 - it imports psycopg

        options, (tls, of_tls) = self.options, self._libpq_tls()
        search_path = re.sub(r"([\s\\])", r"\\\1", options.get("currentSchema", ""))
        own = dict(  # noqa: C408 - these are keyword arguments
            host=self.host,
            port=self.port,
            dbname=self.database,
            user=user,
            password=password,
            sslcert=options.get("sslcert", NO_FILE),
            sslkey=options.get("sslkey", NO_FILE),
            sslpassword="none",  # without one, OpenSSL would ask at the terminal
            options=f"-c search_path={search_path}" if search_path else "",
            application_name=options.get("ApplicationName", "barnabas-connect"),
            client_encoding="UTF8",
            connect_timeout=_CONNECT_SECONDS,
            keepalives_idle=30,
            tcp_user_timeout=60_000,
        )
        connection = connect(tls, {**own, **of_tls})
        read_all_times(connection)
        return connection

    def _connect_mariadb(self, user: str, password: str) -> Any:
        import ssl  # noqa: PLC0415 - slow to import

        from pymysql.constants import CLIENT  # noqa: PLC0415 - an extra

        def limit_versions(context: ssl.SSLContext) -> None:
            versions = [ssl.TLSVersion[each] for each in _tls_versions(self.options)]
            context.minimum_version, context.maximum_version = versions[0], versions[-1]

        return log_in(
            self._mariadb_tls(),
            self.options.get("serverSslCert"),
            limit_versions,
            int(self.options.get("connectTimeout", 0)) / 1000 or _CONNECT_SECONDS,
            host=self.host,
            port=self.port,
            database=self.database,
            user=user,
            password=password.encode(),
            client_flag=CLIENT.FOUND_ROWS,
        )
