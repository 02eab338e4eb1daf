"""The task: reads the server's time, takes or resumes the snapshot, and then streams from that time.

The snapshot reads each document as of that time or later, so the stream makes up for all that it has missed.
"""

from __future__ import annotations

import time
import uuid
from collections.abc import Generator
from contextlib import closing
from typing import Final, TypeAlias

from msgspec.structs import replace
from pymongo.errors import PyMongoError

from barnabas.connect.api import ConnectError, FatalError, Offsets, SettingError
from barnabas.connect.connectors.capture.settings import matches
from barnabas.connect.connectors.capture.task import ChangeSource
from barnabas.connect.connectors.cautions import once_a_field
from barnabas.connect.connectors.mongodb.chunks import Chunks
from barnabas.connect.connectors.mongodb.coverage import Coverage, name_of
from barnabas.connect.connectors.mongodb.events import MongodbEvents
from barnabas.connect.connectors.mongodb.extended_json import writer
from barnabas.connect.connectors.mongodb.fields import idle_exclusions
from barnabas.connect.connectors.mongodb.position import Position, Progress
from barnabas.connect.connectors.mongodb.server import WRITES, Document, Restored, Server, is_gap, is_passing, text_of
from barnabas.connect.connectors.mongodb.settings import URL, MongodbSettings
from barnabas.connect.data import SourceRecord
from barnabas.runtime.logging import get_logger

Batches: TypeAlias = Generator[tuple[list[SourceRecord], Position], None, None]
"""The records of each poll, and the position after them."""

_BATCH_SECONDS: Final = 0.1
_CHUNKS_IN_A_ROW: Final = 10
"""A poll of a quiet stream takes longer than a chunk."""
_AFTER_A_GAP: Final = (
    "Changes may be missing from the topics. To copy the collections again, set snapshot.mode=when_needed."
)
_NO_IMAGE: Final = "MongoDB has no image of a changed document; enable changeStreamPreAndPostImages on the collection"

_log: Final = get_logger(__name__)


class MongodbSource(ChangeSource[MongodbSettings]):
    """Writes an event for each document of a MongoDB replica set, and then for each change."""

    def __init__(self, settings: MongodbSettings) -> None:
        self._events: Final = MongodbEvents(settings, str(uuid.uuid4()))
        super().__init__(settings, self._events, Position.from_offset)
        self._coverage: Final = Coverage(self._events)
        self._position: Position | None = None
        """After the last poll. A new connection goes on from here."""
        self._batches: Batches | None = None

    def validate(self) -> None:
        try:
            with closing(Server(self.settings)) as server:
                if (reason := server.unfitness()) is None:
                    server.collections()
        except PyMongoError as error:
            reason = f"cannot connect: {self._text_of(error)}"
        if reason:
            raise SettingError(URL, reason)

    def start(self, offsets: Offsets) -> None:
        self._warn = once_a_field(self.context.connector)
        if (offset := self._recall(offsets)) is not None:
            position = Position.from_offset(offset)
            if self.settings.snapshot_mode == "always" and position.snapshot is None:
                position = replace(position, snapshot=Progress())
            self._position = position if self.settings.takes_snapshots else replace(position, snapshot=None)

    def poll(self) -> list[SourceRecord]:
        batches, self._batches = self._batches or self._capture(), None
        self._begin_poll()
        self._events.set_clock(time.time_ns() // 1000)
        try:
            records, self._position = next(batches)
        except Restored:
            return self._accept_gap("the server lacks the last change that the connector read, so it was restored")
        except PyMongoError as error:
            if is_gap(error):
                return self._accept_gap(f"the oplog no longer has the connector's position ({text_of(error)})")
            raise self._failure(f"MongoDB: {self._text_of(error)}", is_passing=is_passing(error)) from None
        self._batches = batches
        self._offer(self._position.to_offset(), is_urgent=bool(records))
        return records

    def _text_of(self, error: PyMongoError) -> str:
        text = text_of(error)
        return self.settings.tls().explained(text) if "SSL" in text else text

    def _accept_gap(self, reason: str) -> list[SourceRecord]:
        if self.settings.snapshot_mode not in ("when_needed", "always"):
            raise FatalError(f"Cannot go on: {reason}. {_AFTER_A_GAP}") from None
        self._begin_anew(reason, "Enlarge the oplog with replSetResizeOplog")
        self._position = None
        return []

    def _capture(self) -> Batches:
        with closing(Server(self.settings)) as server:
            if reason := server.unfitness():
                raise ConnectError(f"Cannot go on: {reason}.")
            position = self._position or Position(
                server.now(), snapshot=Progress() if self.settings.takes_snapshots else None
            )
            names, self._has_connected = server.collections(), True
            for entry in idle_exclusions(self.settings, names):
                self._warn("an entry of field.exclude.list hides nothing, because it matches no collection", entry)
            self._coverage.start(names, begins_snapshot=position.snapshot == Progress())
            chunks = Chunks(server, self._events, self._coverage, position.time)
            self._snapshots.connect(chunks)
            yield [], position
            if position.snapshot is not None:
                only = self.settings.snapshot_include_collection_list
                names = [name for name in names if not only or matches(only, name)]
                for records, progress in chunks.first_snapshot(names, position.snapshot):
                    yield records, replace(position, snapshot=progress)
                _log.info("the snapshot is complete", connector=self.context.connector)
                yield [], (position := replace(position, snapshot=None))
            while not self._streams:
                self._idle()
                yield [], position
            yield from self._follow(server, chunks, position)

    def _follow(self, server: Server, chunks: Chunks, position: Position) -> Batches:
        settings, events, connected = self.settings, self._events, server.now()
        with closing(server.changes(position)) as changes:
            while True:
                records, event, token = list[SourceRecord](), None, position.token
                target = position.event_target
                full_at, deadline = events.size + settings.batch_bytes, time.monotonic() + _BATCH_SECONDS
                for event, token in changes:  # noqa: B007
                    if event is None:
                        self._is_after_gap = False
                        break
                    records += self._handle(server, event)
                    chunks.passed, target = event["clusterTime"], settings.capture_target
                    if len(records) >= settings.max_batch_size or events.size >= full_at or time.monotonic() > deadline:
                        break
                self._is_after_gap &= chunks.passed < connected
                position = Position(chunks.passed, token, event_target=target)
                yield records + self._snapshots.step(position) + self._due_heartbeats(), position
                for _ in range(_CHUNKS_IN_A_ROW if event is None else 0):
                    if self._snapshots.has_work:
                        yield self._snapshots.step(position), position

    def _handle(self, server: Server, event: Document) -> list[SourceRecord]:
        settings, kind = self.settings, event["operationType"]
        if kind not in WRITES:
            self._coverage.meet(event)
            return []
        name = name_of(event["ns"])
        if kind == "insert" and name == settings.signal_table:
            self._hear(event["fullDocument"])
        if (collection := self._coverage.collection(name)) is None:
            return []
        if kind != "insert" and settings.has_pre_images and event.get("fullDocumentBeforeChange") is None:
            self._warn(_NO_IMAGE, name)
        id, is_sharded = event["documentKey"]["_id"], len(event["documentKey"]) > 1
        if kind == "update" and settings.has_whole_updates and event.get("fullDocument") is None:
            wants_image = settings.capture_mode_full_update_type == "post_image"
            if wants_image:
                self._warn(_NO_IMAGE, name)
            if wants_image or is_sharded or "fullDocument" not in event:  # the server looks under the old shard key
                event["fullDocument"] = server.current(name, id, event["clusterTime"])
        records = self._events.change(collection, event)
        # A new shard key may move a document, and a transaction may tell of its insert before its delete.
        may_have_moved = kind == "delete" and is_sharded and "lsid" in event
        if may_have_moved and records and (moved := server.current(name, id, event["clusterTime"])):
            records += self._events.reads(collection, [self._events.row(collection, moved)], "incremental")
        return records

    def _hear(self, signal: Document) -> None:
        data = signal.get("data")
        self._snapshots.hear_row(
            [signal["_id"], signal.get("type"), data if isinstance(data, str) else writer("relaxed")(data)]
        )
