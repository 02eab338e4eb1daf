"""The connector's settings. They have Debezium's names and defaults."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final, Literal
from urllib.parse import unquote_plus

from barnabas.connect.api import SettingError, setting
from barnabas.connect.api.errors import as_setting_error
from barnabas.connect.connectors.capture.settings import EVENTS, SELECTION, SERVER, ChangeSettings, expect
from barnabas.connect.connectors.database_tls import Tls, tls_for
from barnabas.connect.connectors.mongodb.java_settings import MONGODB

URL: Final = "mongodb.connection.string"
_URL: Final = r"mongodb(\+srv)?://([^/@]*@)?[\w.,:\[\]-]+(/[^?@]*)?(\?.*)?"
_FIELD: Final = r"[^.:]+\.[^.:]+(\.[^.:]+)+"
_MECHANISMS: Final = ("DEFAULT", "SCRAM-SHA-1", "SCRAM-SHA-256", "MONGODB-X509", "PLAIN")
"""The others would use the credentials of the worker's own machine."""
_TEMPORARY: Final = re.compile(r"system\.|tmp\.(agg_out|mr)\.|tmp\w{5}\.(renameCollection|convertToCapped)")
"""The server's own collections. It fills the temporary ones for $out and the like, and then renames them."""


class MongodbSettings(ChangeSettings):
    _lacks = MONGODB
    _filters = ("database", "collection")

    mongodb_connection_string: str = setting("Such as mongodb://a,b,c/?replicaSet=rs0.", secret=True, group=SERVER)
    mongodb_user: str = setting("A user who may read the collections and their changes.", default="", group=SERVER)
    mongodb_password: str = setting("The user's password.", default="", secret=True, importance="high", group=SERVER)
    mongodb_authsource: str = setting("The database that has the user. By default admin.", default="", group=SERVER)
    mongodb_ssl_enabled: bool | None = setting(
        "Whether to use TLS. By default yes, except on loopback without a CA.", default=None, group=SERVER
    )
    mongodb_ssl_invalid_hostname_allowed: bool = setting(
        "Whether the server's certificate may have another name.", default=False, group=SERVER
    )
    mongodb_ssl_truststore: Path | None = setting("The CAs to trust, as PEM.", default=None, group=SERVER)
    mongodb_ssl_keystore: Path | None = setting("The client's certificate and key, as PEM.", default=None, group=SERVER)
    mongodb_ssl_keystore_password: str = setting("The password of that key.", default="", secret=True, group=SERVER)
    mongodb_connect_timeout_ms: int = setting("How long connecting may take.", default=10_000, minimum=0, group=SERVER)
    mongodb_server_selection_timeout_ms: int = setting(
        "How long to wait for a primary before trying again.", default=30_000, minimum=1, group=SERVER
    )
    mongodb_socket_timeout_ms: int = setting(
        "How long a response may take; 0: no limit.", default=0, minimum=0, group=SERVER
    )
    mongodb_heartbeat_frequency_ms: int = setting(
        "How often the driver checks each server.", default=10_000, minimum=500, group=SERVER
    )

    capture_scope: Literal["deployment", "database", "collection"] = setting(
        "What the change stream covers. A narrower one needs fewer permissions.", default="deployment", group=SELECTION
    )
    capture_target: str = setting("That database, or database.collection.", default="", group=SELECTION)
    database_include_list: list[str] = setting("Patterns of the databases to read.", default=[], group=SELECTION)
    database_exclude_list: list[str] = setting("Patterns of the databases to leave out.", default=[], group=SELECTION)
    collection_include_list: list[str] = setting(
        "Patterns of database.collection to read.", default=[], group=SELECTION
    )
    collection_exclude_list: list[str] = setting(
        "Patterns of database.collection to leave out.", default=[], group=SELECTION
    )
    field_exclude_list: list[str] = setting(
        "The fields to drop, as database.collection.field.inner. The first two may have *.", default=[], group=SELECTION
    )
    field_renames: list[str] = setting(
        "The fields to rename, as database.collection.field.inner:name.", default=[], group=SELECTION
    )

    topic_prefix: str = setting(
        "Begins each topic's name, and names the connector's offset.", aliases=("mongodb.name",), group=EVENTS
    )
    capture_mode: Literal[
        "change_streams",
        "change_streams_update_full",
        "change_streams_with_pre_image",
        "change_streams_update_full_with_pre_image",
    ] = setting(
        "Whether an update has the whole document (update_full), and the one before it (with_pre_image).",
        default="change_streams_update_full",
        group=EVENTS,
    )
    capture_mode_full_update_type: Literal["lookup", "post_image"] = setting(
        "Whether that whole document is the current one, or the one just after the update.",
        default="lookup",
        group=EVENTS,
    )
    json_serialization_mode: Literal["legacy", "strict", "extended", "relaxed"] = setting(
        "The form of Extended JSON. legacy is strict, but relaxed in updatedFields.", default="legacy", group=EVENTS
    )

    @property
    def address(self) -> str:
        return re.split("[/?]", self.mongodb_connection_string.partition("://")[2])[0].rpartition("@")[2]

    def check(self) -> None:
        advice = "write mongodb://user:password@host:port,host:port/?option=value, with %40 for @ and %2F for /"
        expect(URL, self.mongodb_connection_string, _URL, advice)
        super().check()
        options = self.url_options
        if any(name.endswith("file") for name in options):
            raise SettingError(URL, "name files in mongodb.ssl.truststore and mongodb.ssl.keystore")
        if options.get("authmechanism", "DEFAULT") not in _MECHANISMS:
            raise SettingError(URL, f"authMechanism must be one of {', '.join(_MECHANISMS)}")
        with as_setting_error("mongodb.ssl.enabled", ValueError):
            self.tls()
        form = {"deployment": "", "database": r"[^.\s]+", "collection": r"[^.\s]+\..+"}[self.capture_scope]
        expect("capture.target", self.capture_target, form, "name the database or database.collection of capture.scope")
        for entry in self.field_exclude_list:
            expect("field.exclude.list", entry, _FIELD, "write database.collection.field")
            if re.search(r"[\\\[]", entry) or "*" in entry.split(".", 2)[2]:
                advice = "it takes no regular expressions, and * only in the database and the collection"
                raise SettingError("field.exclude.list", advice)
            if entry.split(".")[2] == "_id":
                raise SettingError("field.exclude.list", "_id cannot be hidden, because it is each record's key")
        for entry in self.field_renames:
            expect("field.renames", entry, rf"{_FIELD}:[^.:]+", "write database.collection.field:name")

    def tls(self) -> Tls:
        options = self.url_options
        in_url = options.get("tls", options.get("ssl"))
        is_on = self.mongodb_ssl_enabled if in_url is None else in_url.lower() == "true"
        # For the driver, these ask for TLS.
        is_implied = self.mongodb_ssl_keystore or self.mongodb_ssl_invalid_hostname_allowed
        is_implied = is_implied or self.mongodb_connection_string.startswith("mongodb+srv")
        if in_url is None and (is_implied or any(name.startswith("tls") for name in options)):
            is_on = True
        return tls_for(
            [re.sub(r":\d+$", "", unquote_plus(host)) for host in self.address.split(",")],
            None if is_on is None else "host" if is_on else "off",
            has_ca=self.mongodb_ssl_truststore is not None,
            on_loopback="off",
            way_out="mongodb.ssl.enabled=false",
        )

    @property
    def url_options(self) -> dict[str, str]:
        """By their names in lower case."""
        pairs = (each.partition("=") for each in re.split("[&;]", self.mongodb_connection_string.partition("?")[2]))
        return {unquote_plus(name).lower(): unquote_plus(value) for name, _, value in pairs if name}

    @property
    def has_whole_updates(self) -> bool:
        return "update_full" in self.capture_mode

    @property
    def has_pre_images(self) -> bool:
        return self.capture_mode.endswith("pre_image")

    @property
    def batch_bytes(self) -> int:
        return self.max_queue_size_in_bytes or 2 << 20

    def includes_database(self, database: str) -> bool:
        is_in_scope = self.capture_target.partition(".")[0] in ("", database)
        return is_in_scope and database not in ("admin", "config", "local") and self.includes("database", database)

    def includes_collection(self, name: str) -> bool:
        """`name` is database.collection."""
        database, _, collection = name.partition(".")
        if _TEMPORARY.match(collection) or (self.capture_scope == "collection" and name != self.capture_target):
            return False
        return self.includes_database(database) and self.includes("collection", name)
