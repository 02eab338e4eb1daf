"""All that the connector asks of MongoDB.

A quiet stream's resume token holds only a time, so a restored server accepts it. Each new cursor therefore proves that
the server has the stream's last event. That needs no permission beyond those of the stream.
"""

from __future__ import annotations

import contextlib
from collections.abc import Generator, Iterator, Mapping
from time import monotonic
from typing import Any, Final, TypeAlias

from bson import MaxKey, Timestamp
from pymongo import MongoClient, monitoring
from pymongo.collection import Collection
from pymongo.database import Database
from pymongo.errors import ConfigurationError, ConnectionFailure, OperationFailure, PyMongoError
from pymongo.read_concern import ReadConcern
from pymongo.uri_parser import split_options

from barnabas.connect.connectors.mongodb.position import CODEC, Position
from barnabas.connect.connectors.mongodb.settings import MongodbSettings
from barnabas.runtime.logging import get_logger

Document: TypeAlias = dict[str, Any]
Changes: TypeAlias = Generator[tuple[Document | None, Mapping[str, Any] | None], None, None]

WRITES: Final = ("insert", "update", "replace", "delete")
_DDL: Final = ("create", "drop", "rename", "dropDatabase", "invalidate")
_CHEAPER: Final = {"collectionUUID": "$$REMOVE", "wallTime": {"$toLong": "$wallTime"}}
"""To decode."""
_LONGEST_WAIT_MS: Final = 100
"""The driver does not tell where a response ends, so a batch is over only when a request for more finds nothing."""
_GAPS: Final = (136, 280, 286)
"""CappedPositionLost, ChangeStreamFatalError and ChangeStreamHistoryLost."""
_TOKEN_NOT_FOUND: Final = 280
_IS_A_VIEW: Final = 166
_CATCH_UP_SECONDS: Final = 30
"""For a member that is behind the connector's position. The task then connects again."""
_PASSING: Final = (6, 7, 43, 50, 63, 89, 91, 133, 134, 150, 175, 189, 234, 237, 262, 9001, 11600, 11601, 11602, 13388)
"""Elections, shutdowns, and cursors that the server has ended."""

_log: Final = get_logger(__name__)


class Restored(Exception):
    """The server's oplog covers the time of the stream's last event, but lacks that event."""


class _Cursors(monitoring.CommandListener):
    """Notices each new change stream. The driver resumes a stream without telling, perhaps on another server."""

    is_new = False

    def started(self, event: monitoring.CommandStartedEvent) -> None:
        self.is_new |= event.command_name == "aggregate" and "$changeStream" in event.command["pipeline"][0]

    def succeeded(self, event: monitoring.CommandSucceededEvent) -> None:
        pass

    def failed(self, event: monitoring.CommandFailedEvent) -> None:
        pass


def is_gap(error: PyMongoError) -> bool:
    return isinstance(error, OperationFailure) and error.code in _GAPS


def is_passing(error: PyMongoError) -> bool:
    """The driver reports a failure of DNS for mongodb+srv as a ConfigurationError."""
    if isinstance(error, OperationFailure):
        return error.code in _PASSING
    return isinstance(error, ConnectionFailure | ConfigurationError)


def text_of(error: PyMongoError) -> str:
    """Without the whole response, and without the driver's picture of the servers."""
    return str(error).partition(", full error:")[0].partition(", Topology Description:")[0]


class Server:
    """Reads see only what a majority has, so no failover takes back what was sent."""

    def __init__(self, settings: MongodbSettings) -> None:
        self._settings: Final = settings
        self._cursors: Final = _Cursors()
        self._client: Final = _client(settings, self._cursors)

    def close(self) -> None:
        self._client.close()

    def unfitness(self) -> str | None:
        hello = self._client.admin.command("hello")
        if "setName" not in hello and hello.get("msg") != "isdbgrid":
            return "change streams need a replica set, which may have one member. Start mongod with --replSet"
        if self._client.server_info()["versionArray"] < [6, 0, 9]:
            return "the connector needs MongoDB 6.0.9 or later"
        return None

    def now(self) -> Timestamp:
        time: Timestamp = self._client.admin.command("ping")["operationTime"]
        return time

    def collections(self) -> list[str]:
        """Those that are captured, sorted."""
        settings, names = self._settings, []
        target = settings.capture_target.partition(".")[0]
        for database in filter(settings.includes_database, [target] if target else self._client.list_database_names()):
            for each in self._client[database].list_collections(nameOnly=True, authorizedCollections=True):
                if not settings.includes_collection(name := f"{database}.{each['name']}"):
                    continue
                if each["type"] == "collection":
                    names.append(name)
                elif each["type"] == "timeseries":
                    _log.warning("a time series is left out, because it has no change stream", collection=name)
        return sorted(names)

    def size(self, name: str) -> int:
        return self._collection(name).estimated_document_count()

    def documents(
        self, name: str, first: Document | None, most: int, time: Timestamp
    ) -> Generator[Document, None, None]:
        """From the `_id` in `first` on, and with all changes up to `time`.

        It walks the index, because $gt would find only the ids of the same type.
        """
        order, ids = [("_id", 1)], []
        with self._session(time) as session:
            cursor = self._collection(name).find(sort=order, hint=order, limit=most, batch_size=most, session=session)
            with cursor:
                for document in cursor if first is None else cursor.min(list(first.items())):
                    ids.append(document["_id"])
                    yield document
        stops_short = first is not None and len(ids) < most and MaxKey() not in ids[-1:]  # min() ends before MaxKey
        if stops_short and (last := self.current(name, MaxKey(), time)):
            yield last

    def current(self, name: str, id: object, time: Timestamp) -> Document | None:
        with self._session(time) as session:
            return self._collection(name).find_one({"_id": {"$eq": id}}, session=session)

    def changes(self, start: Position) -> Changes:
        """Each whole event, or None after a short silence. Both come with the token to resume after them.

        An update lacks `fullDocument` while the server cannot look documents up. Raises Restored.
        """
        token, wanted = start.token, _wanted(self._settings)
        at_start = {"clusterTime": start.time}
        last_event = start.time if start.event_target == self._settings.capture_target else None
        no_lookups_until: Timestamp | None = None
        while True:  # a stream ends when its own database or collection is dropped
            try:
                with contextlib.closing(self._stream(start.time, token, wanted, not no_lookups_until)) as stream:
                    for event, latest in stream:
                        if self._cursors.is_new and last_event is not None:
                            self._check_history(last_event)
                        self._cursors.is_new = False
                        last_event = event["clusterTime"] if event else last_event
                        yield event, (token := latest)
                        if event and no_lookups_until and event["clusterTime"] > no_lookups_until:
                            no_lookups_until = None
                            break
            except OperationFailure as error:
                if error.code == _TOKEN_NOT_FOUND and at_start not in wanted:
                    wanted.append(at_start)  # new filters may hide the token's own event
                elif error.code == _IS_A_VIEW and not no_lookups_until:
                    no_lookups_until = self.now()  # a view has taken the name of an updated collection
                else:
                    raise

    def _check_history(self, last_event: Timestamp) -> None:
        deadline = monotonic() + _CATCH_UP_SECONDS
        try:
            with self._watched().watch(
                [{"$project": {"clusterTime": True}}],
                start_at_operation_time=last_event,
                max_await_time_ms=_LONGEST_WAIT_MS,
                batch_size=1,
                show_expanded_events=True,
            ) as stream:
                while (event := stream.try_next()) is None:
                    if stream.resume_token and _time_of(stream.resume_token) > last_event:
                        raise Restored
                    if monotonic() > deadline:
                        raise ConnectionFailure("the server's oplog has not reached the connector's position")
        except OperationFailure as error:
            if is_gap(error):
                return  # the oplog begins after that event, so a backup with this oplog would have had its change
            raise
        if event["clusterTime"] != last_event:
            raise Restored

    def _watched(self) -> Collection[Document] | Database[Document] | MongoClient[Document]:
        target = self._settings.capture_target
        return self._collection(target) if "." in target else self._client[target] if target else self._client

    def _stream(
        self, time: Timestamp, token: Mapping[str, Any] | None, wanted: list[Document], may_look_up: bool
    ) -> Changes:
        settings = self._settings
        after = "whenAvailable" if settings.capture_mode_full_update_type == "post_image" else "updateLookup"
        with self._watched().watch(
            [{"$match": {"$or": wanted}}, {"$set": _CHEAPER}, {"$changeStreamSplitLargeEvent": {}}],
            full_document=after if settings.has_whole_updates and may_look_up else None,
            full_document_before_change="whenAvailable" if settings.has_pre_images else None,
            start_after=token,
            start_at_operation_time=None if token else Timestamp(time.time, time.inc + 1),
            max_await_time_ms=min(settings.poll_interval_ms, _LONGEST_WAIT_MS),
            batch_size=settings.max_batch_size,
            show_expanded_events=True,
        ) as stream:
            parts: Document = {}
            while stream.alive:
                if (event := stream.try_next()) is None:
                    token = token if parts else stream.resume_token
                elif split := event.get("splitEvent"):
                    parts |= event
                    if split["fragment"] < split["of"]:
                        continue
                    event, parts = parts, {}
                yield event, (token := token if event is None else event["_id"])

    def _collection(self, name: str) -> Collection[Document]:
        database, _, collection = name.partition(".")
        return self._client[database].get_collection(collection, read_concern=ReadConcern("majority"))

    @contextlib.contextmanager
    def _session(self, time: Timestamp) -> Iterator[Any]:
        with self._client.start_session(causal_consistency=True) as session:
            session.advance_operation_time(time)
            yield session


def _time_of(token: Mapping[str, Any]) -> Timestamp:
    """Tokens sort by time: their hexadecimal digits begin with a byte for the type, the seconds and the increment."""
    return Timestamp(int(token["_data"][2:10], 16), int(token["_data"][10:18], 16))


def _wanted(settings: MongodbSettings) -> list[Document]:
    """It only spares the network and the server's lookups. The connector checks each name again."""
    tests: list[Document] = []
    for name, included, excluded in (
        ("$ns.db", settings.database_include_list, settings.database_exclude_list),
        ({"$concat": ["$ns.db", ".", "$ns.coll"]}, settings.collection_include_list, settings.collection_exclude_list),
    ):
        if patterns := included or excluded:
            test = {"$regexMatch": {"input": name, "regex": f"^(?:{'|'.join(patterns)})$", "options": "i"}}
            tests.append(test if included else {"$not": [test]})
    wanted: list[Document] = [{"operationType": {"$in": _DDL}}]
    wanted.append({"operationType": {"$in": WRITES}, "$expr": {"$and": tests}})
    if settings.signal_table:
        database, _, collection = settings.signal_table.partition(".")
        wanted.append({"operationType": "insert", "ns.db": database, "ns.coll": collection})
    return wanted


def _client(settings: MongodbSettings, listener: monitoring.CommandListener) -> MongoClient[Document]:
    """As in Debezium, an option of the connection string wins over a setting."""
    url, given = settings.mongodb_connection_string, settings.url_options
    has_password = settings.mongodb_password and given.get("authmechanism") != "PLAIN"
    options: dict[str, Any] = {
        "username": settings.mongodb_user,
        "password": settings.mongodb_password,
        "authSource": settings.mongodb_authsource or (has_password and "admin"),  # not the URL's database
        "tls": settings.tls().level != "off" and "ssl" not in given,
        "tlsAllowInvalidHostnames": settings.mongodb_ssl_invalid_hostname_allowed,
        "tlsCAFile": str(settings.mongodb_ssl_truststore or ""),
        "tlsCertificateKeyFile": str(settings.mongodb_ssl_keystore or ""),
        "tlsCertificateKeyFilePassword": settings.mongodb_ssl_keystore_password,
        "connectTimeoutMS": settings.mongodb_connect_timeout_ms,
        "serverSelectionTimeoutMS": settings.mongodb_server_selection_timeout_ms,
        "socketTimeoutMS": settings.mongodb_socket_timeout_ms,
        "heartbeatFrequencyMS": settings.mongodb_heartbeat_frequency_ms,
        "appName": "barnabas",
    }
    options = {name: value for name, value in options.items() if value and name.lower() not in given}
    options |= {"datetime_conversion": CODEC.datetime_conversion, "uuidRepresentation": "unspecified"}
    options["tz_aware"] = False
    options |= {"unicode_decode_error_handler": CODEC.unicode_decode_error_handler, "readConcernLevel": "majority"}
    try:
        if given:
            split_options(url.partition("?")[2])  # the client would only warn of a misspelled one
        return MongoClient(url, event_listeners=[listener], **options)
    except (ValueError, OSError) as error:
        raise ConfigurationError(str(error)) from None
