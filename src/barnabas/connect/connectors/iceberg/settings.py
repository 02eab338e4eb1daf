"""The settings of the Iceberg sink, under the names of Apache Iceberg's connector.

pyiceberg has properties that import classes and open files. So no property is passed on unless it is declared here.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final, Literal
from urllib.parse import urlsplit

from sqlalchemy import URL, make_url
from sqlalchemy.exc import ArgumentError

from barnabas.connect.api import FatalError, SettingError, Settings, setting
from barnabas.connect.api.errors import as_setting_error
from barnabas.connect.connectors import java_settings
from barnabas.connect.connectors.database_tls import Tls
from barnabas.connect.connectors.exact import placeholder_setting, round_fields_setting
from barnabas.connect.connectors.iceberg.logins import AwsSigner, GoogleAccount
from barnabas.connect.connectors.iceberg.partitions import parse_partitions
from barnabas.connect.connectors.iceberg.properties import check_values, check_write_properties
from barnabas.connect.connectors.iceberg.stores import ACCESS, STORES, Access, GuardedFiles
from barnabas.connect.connectors.libpq import libpq_tls, without_borrowing
from barnabas.connect.connectors.target_tables import confirmed_setting, stale_rows_setting
from barnabas.connect.transforms.patterns import TopicPattern
from barnabas.installation import install_command

TABLE_NAME: Final = re.compile(r"\w[\w-]{0,199}(\.\w[\w-]{0,199}){1,9}")
"""A table's name becomes part of a path."""
_CATALOG: Final = "iceberg.catalog."
_CREATED: Final = "iceberg.tables.auto-create-props."
_URI: Final = f"{_CATALOG}uri"
_NO_PASSWORD: Final = "none"
"""SQLAlchemy leaves out an empty password, and libpq would then send the one in the worker's PGPASSWORD."""
_PASSED_ON: Final = (
    *("uri", "warehouse", "credential", "token", "scope", "oauth2-server-uri"),
    *("s3.endpoint", "s3.region", "s3.access-key-id", "s3.secret-access-key", "s3.session-token"),
)
_FILE_IOS: Final = {"S3FileIO": "S3", "GCSFileIO": "GCS", "ADLSFileIO": "Azure"}
_ENDPOINT: Final = re.compile(r"https?://[\w.:\[\]-]+/?")


def _catalog(name: str, doc: str, **options: Any) -> Any:
    return setting(doc, name=_CATALOG + name, group="Catalog", **options)


def _tables(name: str, doc: str, default: Any) -> Any:
    return setting(doc, name=f"iceberg.tables{name}", group="Tables", default=default)


class IcebergSettings(Settings):
    _lacks = java_settings.ICEBERG

    name: str = setting("The connector's name. Its offsets in each table are kept under it.")

    tables: list[str] = _tables("", "The tables, such as shop.orders.", [])
    dynamic: bool = _tables(".dynamic-enabled", "Whether the route field names each record's table.", False)
    route_field: str = _tables(".route-field", "The field that chooses a record's tables.", "")
    creates: bool = _tables(".auto-create-enabled", "Whether to create a missing table.", False)
    evolve_schema: bool | None = _tables(
        ".evolve-schema-enabled", "Whether to add missing columns. By default, with auto-create and for a mirror.", None
    )
    drops_fields: bool = _tables(".drop-unknown-fields", "Whether to leave out a field that has no column.", False)
    all_optional: bool = _tables(".schema-force-optional", "Whether all columns of a created table allow null.", False)
    partition_by: str = _tables(".default-partition-by", "A created table's partitions: day(at),bucket(id,8).", "")
    table_properties: dict[str, str] = _tables(".auto-create-props", "The properties of a created table.", {})
    write_properties: dict[str, str] = _tables(".write-props", "Properties for the files that the sink writes.", {})
    by_table: dict[str, str] = setting(
        "TABLE.route-regex, TABLE.id-columns and TABLE.partition-by.", name="iceberg.table", default={}, group="Tables"
    )
    commit_interval_ms: int = setting(
        "How long records wait for their commit.", name="iceberg.control.commit.interval-ms", default=300_000, minimum=0
    )
    commit_timeout_ms: int = setting(
        "A bound that always holds: a task's commit waits for no other task.",
        name="iceberg.control.commit.timeout-ms",
        default=30_000,
        minimum=0,
        importance="low",
    )
    commit_threads: int = setting(
        "A bound that always holds: a task commits one table at a time.",
        name="iceberg.control.commit.threads",
        default=1,
        minimum=1,
        importance="low",
    )
    upserts: bool = _tables(".upsert-mode-enabled", "Whether a record replaces or deletes the row of its key.", False)
    id_columns: list[str] = _tables(".default-id-columns", "For upserts: the columns that identify a row.", [])
    cdc_field: str = _tables(".cdc-field", "The field with a row's operation: I, U or D. It turns upserts on.", "")
    unavailable_value_placeholder: str = placeholder_setting()
    stale_rows: Literal["auto", "remove", "keep"] = stale_rows_setting("Tables")
    stale_rows_confirmed: dict[str, str] = confirmed_setting("Tables")
    round_fields: list[str] = round_fields_setting()
    buffer_memory: int = setting("A task commits sooner if it holds this many bytes.", default=64 << 20, minimum=1)

    catalog: str = setting("The catalog's name.", name="iceberg.catalog", default="iceberg", group="Catalog")
    type: Literal["rest", "jdbc", "sql"] | None = _catalog("type", "jdbc and sql are the same.", default=None)
    catalog_impl: Literal["org.apache.iceberg.rest.RESTCatalog", "org.apache.iceberg.jdbc.JdbcCatalog"] | None = (
        _catalog("catalog-impl", "Another way to state the type.", default=None, importance="low")
    )
    uri: str = _catalog("uri", "Such as https://host/api, jdbc:postgresql://host/db or sqlite:////data/catalog.db.")
    warehouse: str = _catalog("warehouse", "Where new tables lie, or a REST catalog's name for that.", default="")
    credential: str = _catalog("credential", "For REST: OAuth's id:secret.", default="", secret=True)
    token: str = _catalog("token", "For REST: a bearer token.", default="", secret=True)
    scope: str = _catalog("scope", "For REST: OAuth's scope.", default="")
    oauth2_server_uri: str = _catalog("oauth2-server-uri", "For REST: where tokens come from.", default="")
    ca_bundle: Path | None = _catalog("ssl.cabundle", "For REST: the certificates to trust, in PEM.", default=None)
    headers: dict[str, str] = _catalog("header", "For REST: headers of each request.", default={}, secret=True)
    reports: Literal["false"] = _catalog(
        "rest-metrics-reporting-enabled", "The sink sends the catalog no metrics.", default="false", importance="low"
    )
    user: str = _catalog("jdbc.user", "The database's user.", default="")
    password: str = _catalog("jdbc.password", "That user's password.", default="", secret=True)
    signs: bool = _catalog("rest.sigv4-enabled", "Whether to sign requests, for Glue and S3 Tables.", default=False)
    auth_type: Literal["sigv4"] | None = _catalog(
        "rest.auth.type", "Another way to turn SigV4 on.", default=None, importance="low"
    )
    signing_name: str = _catalog("rest.signing-name", "For SigV4: glue or s3tables.", default="execute-api")
    signing_region: str = _catalog("rest.signing-region", "For SigV4: the region, if not that of S3.", default="")
    rest_access_key_id: str = _catalog("rest.access-key-id", "For SigV4: the key's id, if not S3's.", default="")
    rest_secret_access_key: str = _catalog("rest.secret-access-key", "That key's secret.", default="", secret=True)
    rest_session_token: str = _catalog("rest.session-token", "That key's token.", default="", secret=True)
    base_location: str = _catalog("base-location", "For REST: where new tables lie. Glue needs it.", default="")
    uses_worker: bool = _catalog(
        "use-worker-identity", "Whether the worker's own cloud identity stands in for missing keys.", default=False
    )
    io_impl: (
        Literal[
            "org.apache.iceberg.aws.s3.S3FileIO",
            "org.apache.iceberg.gcp.gcs.GCSFileIO",
            "org.apache.iceberg.azure.adlsv2.ADLSFileIO",
            "org.apache.iceberg.io.ResolvingFileIO",
        ]
        | None
    ) = _catalog("io-impl", "With a store's class, tables must lie in that store.", default=None, importance="low")
    s3_endpoint: str = _catalog("s3.endpoint", "The address of a store other than Amazon's.", default="")
    s3_region: str = _catalog("s3.region", "The region.", default="", aliases=(f"{_CATALOG}client.region",))
    s3_access_key_id: str = _catalog("s3.access-key-id", "The id of the key.", default="")
    s3_secret_access_key: str = _catalog("s3.secret-access-key", "The secret of the key.", default="", secret=True)
    s3_session_token: str = _catalog("s3.session-token", "The token of a temporary key.", default="", secret=True)
    s3_path_style: bool = _catalog(
        "s3.path-style-access", "Whether s3.endpoint takes the bucket in the path, not in the host.", default=True
    )
    gcs_key: str = _catalog("gcs.credentials-key", "The JSON of a service account's key.", default="", secret=True)
    gcs_endpoint: str = _catalog("gcs.service.host", "The address of a store other than Google's.", default="")
    azure_account: str = _catalog(
        "adls.account-name",
        "The storage account.",
        default="",
        aliases=(f"{_CATALOG}adls.auth.shared-key.account.name",),
    )
    azure_key: str = _catalog(
        "adls.account-key",
        "Its key.",
        default="",
        secret=True,
        aliases=(f"{_CATALOG}adls.auth.shared-key.account.key",),
    )
    azure_sas_token: str = _catalog("adls.sas-token", "Its shared access signature.", default="", secret=True)
    azure_endpoint: str = _catalog("adls.endpoint", "The address of an emulator, such as Azurite.", default="")

    @property
    def is_rest(self) -> bool:
        return self.type == "rest" or (self.type is None and "REST" in (self.catalog_impl or ""))

    def properties(self) -> dict[str, Any]:
        """For pyiceberg."""
        given = {name: getattr(self, re.sub(r"\W", "_", name)) for name in _PASSED_ON}
        given |= {f"header.{name}": value for name, value in self.headers.items()}
        given["s3.force-virtual-addressing"] = "" if self.s3_path_style else "true"
        if not self.is_rest:
            given["uri"] = self._database().render_as_string(hide_password=False)
        elif not self.oauth2_server_uri:
            given["oauth2-server-uri"] = f"{self.uri.rstrip('/')}/v1/oauth/tokens"
        return {name: value for name, value in given.items() if value}

    def access(self, allowed_path: Callable[[Path], Path]) -> Access:
        with as_setting_error(f"{_CATALOG}gcs.credentials-key", ValueError):
            google = GoogleAccount(self.gcs_key) if self.gcs_key else None
        return Access(
            allowed_path,
            only=_FILE_IOS.get((self.io_impl or "").rpartition(".")[2], ""),
            uses_worker=self.uses_worker,
            s3_endpoint=self.s3_endpoint,
            google=google,
            gcs_endpoint=self.gcs_endpoint,
            azure_account=self.azure_account,
            azure_key=self.azure_key,
            azure_sas_token=self.azure_sas_token,
            azure_endpoint=self.azure_endpoint,
        )

    def signer(self) -> AwsSigner | None:
        keys = self.rest_access_key_id, self.rest_secret_access_key, self.rest_session_token
        if not (self.signs or self.auth_type):
            if any(keys) or self.signing_region or self.signing_name != "execute-api":
                raise SettingError(f"{_CATALOG}rest.sigv4-enabled", "the other settings of SigV4 need it")
            return None
        if not self.is_rest or self.token or self.credential:
            raise SettingError(f"{_CATALOG}rest.sigv4-enabled", "it is for a REST catalog without token or credential")
        if not (region := self.signing_region or self.s3_region):
            raise SettingError(f"{_CATALOG}rest.signing-region", "SigV4 needs a region")
        if not any(keys):
            keys = self.s3_access_key_id, self.s3_secret_access_key, self.s3_session_token
        if not all(keys[:2]) and (any(keys) or not self.uses_worker):
            raise SettingError(
                f"{_CATALOG}rest.access-key-id",
                f"SigV4 needs a key and its secret. An administrator may set {_CATALOG}use-worker-identity instead",
            )
        return AwsSigner(keys if any(keys) else None, self.signing_name, region)

    def borrowed_logins(self) -> Iterator[str]:
        if self.uses_worker:
            yield f"{_CATALOG}use-worker-identity"

    @staticmethod
    def tls_of(url: URL) -> tuple[Tls, dict[str, str]]:
        with as_setting_error(_URI, ValueError):
            return libpq_tls(
                url.host or "localhost", str(url.query.get("sslmode", "")), None, "the URI's option sslmode"
            )

    def explained(self, error: Exception) -> str:
        """The text of a failed connection to the catalog's database."""
        url = make_url(re.sub(r"^jdbc:sqlite:", "sqlite:///", self.uri).removeprefix("jdbc:"))
        return self.tls_of(url)[0].explained(error)

    def _database(self) -> URL:
        """Options of a driver could name files, or other ways to log in, so only `sslmode` is allowed."""
        try:
            url = make_url(re.sub(r"^jdbc:sqlite:", "sqlite:///", self.uri).removeprefix("jdbc:"))
        except (ArgumentError, ValueError):
            raise SettingError(_URI, "this is not the URL of a database") from None
        if url.drivername == "sqlite" and not url.query and (url.database or "").startswith("/"):
            return url
        is_host = re.fullmatch(r"\w[\w.-]*|[0-9A-Fa-f:]+", url.host or "")
        if url.drivername != "postgresql" or not is_host or url.query.keys() - {"sslmode"}:
            raise SettingError(_URI, "it must be sqlite:////whole/path, or postgresql://host/db with at most sslmode")
        if not (user := self.user or url.username):
            raise SettingError(f"{_CATALOG}jdbc.user", "this database needs a user")
        url = url.set("postgresql+psycopg", user, self.password or url.password or _NO_PASSWORD)
        try:
            options = without_borrowing({**self.tls_of(url)[1], "connect_timeout": 10})
        except ModuleNotFoundError:
            raise SettingError(_URI, f"the driver is missing: {install_command('connect-postgres')}") from None
        return url.set(query={name: str(value) for name, value in options.items() if value and name != "port"})

    def paths(self) -> Iterator[tuple[str, Path]]:
        yield from super().paths()
        if self.is_rest:
            return
        if (database := self._database()).drivername == "sqlite":
            yield _URI, Path(database.database or "")
        if (warehouse := urlsplit(self.warehouse)).scheme in ("", "file") and self.warehouse:
            yield f"{_CATALOG}warehouse", Path(warehouse.netloc + warehouse.path)

    def routes(self) -> dict[str, TopicPattern]:
        """By table."""
        expressions = {table: self.by_table.get(f"{table}.route-regex") for table in self.tables}
        return {
            table: TopicPattern(f"iceberg.table.{table}.route-regex", expression)
            for table, expression in expressions.items()
            if expression is not None
        }

    def partitions_of(self, table: str) -> str:
        return self.by_table.get(f"{table}.partition-by", self.partition_by)

    @property
    def mirrors(self) -> bool:
        return self.upserts or bool(self.cdc_field)

    @property
    def evolves(self) -> bool:
        is_usual = (self.creates or self.mirrors) and not self.drops_fields
        return is_usual if self.evolve_schema is None else self.evolve_schema

    def needs_column(self, field: str) -> bool:
        """A field that only tells the sink what to do needs none."""
        return not self.drops_fields and field not in (
            it.partition(".")[0] for it in (self.cdc_field, self.route_field)
        )

    def id_columns_of(self, table: str) -> list[str]:
        own = self.by_table.get(f"{table}.id-columns")
        return [name.strip() for name in own.split(",")] if own else self.id_columns

    def check(self) -> None:
        if self.stale_rows == "remove" and not self.mirrors:
            raise SettingError("stale.rows", "to remove rows, set iceberg.tables.upsert-mode-enabled=true")
        if (self.type is None) == (self.catalog_impl is None):
            raise SettingError(f"{_CATALOG}type", f"set either {_CATALOG}type or {_CATALOG}catalog-impl")
        if self.is_rest and not self.uri.startswith(("http://", "https://")):
            raise SettingError(_URI, "the address of a REST catalog begins with http:// or https://")
        self._check_stores()
        self._check_routes()
        self._check_new_tables()
        named = [f"iceberg.table.{key}" for key in self.by_table if key.endswith(".id-columns")]
        if (named or self.id_columns) and not self.mirrors:
            name = named[0] if named else "iceberg.tables.default-id-columns"
            raise SettingError(name, "it needs iceberg.tables.upsert-mode-enabled=true")

    def _check_stores(self) -> None:
        for name, endpoint in ("gcs.service.host", self.gcs_endpoint), ("adls.endpoint", self.azure_endpoint):
            if endpoint and not _ENDPOINT.fullmatch(endpoint):
                raise SettingError(_CATALOG + name, "give an address such as https://host:port, without a path")
        logins = bool(self.azure_key) + bool(self.azure_sas_token)
        if logins != bool(self.azure_account):
            raise SettingError(f"{_CATALOG}adls.account-name", "it goes with either adls.account-key or adls.sas-token")
        if self.base_location and not (
            self.is_rest and STORES.get(self.base_location.partition("://")[0]) in _FILE_IOS.values()
        ):
            raise SettingError(
                f"{_CATALOG}base-location", "it is for a REST catalog, and names a bucket, as in s3://lake"
            )
        is_glue = self.signer() is not None and self.signing_name == "glue" and "s3tablescatalog" not in self.warehouse
        if is_glue and self.creates and not self.base_location:
            raise SettingError(
                f"{_CATALOG}base-location", "Glue creates no table without it: give one such as s3://lake"
            )
        files = GuardedFiles(self.properties() | {ACCESS: self.access(lambda path: path)})
        if not self.is_rest and self.warehouse:  # a REST catalog may bring keys
            with as_setting_error(f"{_CATALOG}warehouse", FatalError, ValueError):
                files.checked(self.warehouse)

    def _check_routes(self) -> None:
        if bool(self.tables) == self.dynamic:
            raise SettingError("iceberg.tables", "set either iceberg.tables or iceberg.tables.dynamic-enabled")
        for table in self.tables:
            if not TABLE_NAME.fullmatch(table):
                raise SettingError("iceberg.tables", f"{table} is not of the form namespace.table")
        if bool(self.route_field) != (self.dynamic or bool(self.routes())):
            raise SettingError("iceberg.tables.route-field", "it goes with dynamic-enabled, or with a route-regex")
        for key in self.by_table:
            table, _, option = key.rpartition(".")
            is_listed = table in self.tables
            if not (option == "route-regex" and is_listed) and not (
                option in ("partition-by", "id-columns") and (is_listed or self.dynamic)
            ):
                raise SettingError(
                    f"iceberg.table.{key}", "there is no such setting, or iceberg.tables lacks the table"
                )

    def _check_new_tables(self) -> None:
        own = {f"iceberg.table.{key}": text for key, text in self.by_table.items() if key.endswith(".partition-by")}
        for name, text in {"iceberg.tables.default-partition-by": self.partition_by, **own}.items():
            with as_setting_error(name, ValueError):
                parse_partitions(text)
        check_values(_CREATED, self.table_properties)
        check_write_properties("iceberg.tables.write-props.", self.write_properties)
        if self.mirrors and self.table_properties.get("format-version") == "1":
            raise SettingError(f"{_CREATED}format-version", "upserts need format-version 2")
