"""Follows the binlog, cuts its records into batches, and keeps the position."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Generator, Iterator
from itertools import takewhile
from typing import Final, NamedTuple

from msgspec.structs import replace

from barnabas.connect.connectors.capture.incremental.snapshots import Snapshots
from barnabas.connect.connectors.mysql.binlog import events
from barnabas.connect.connectors.mysql.binlog.events import Begin, Event
from barnabas.connect.connectors.mysql.binlog.gtids import MariadbGtids, MysqlGtids
from barnabas.connect.connectors.mysql.binlog.transactions import Boundary, Message, Transactions
from barnabas.connect.connectors.mysql.changes import Changes, WillRead
from barnabas.connect.connectors.mysql.connection import lost
from barnabas.connect.connectors.mysql.envelopes import MysqlEnvelopes
from barnabas.connect.connectors.mysql.errors import Unreadable
from barnabas.connect.connectors.mysql.position import Position, file_number
from barnabas.connect.connectors.mysql.schema_watcher import SchemaWatcher
from barnabas.connect.connectors.mysql.server import BY_GTIDS, Server, follow, read_from
from barnabas.connect.data import SourceRecord
from barnabas.runtime.logging import get_logger

_GATHER: Final = 0.01
"""Seconds after a batch that has emptied the socket. A poll costs more than a small transaction."""

_log: Final = get_logger(__name__)


class Mark(NamedTuple):
    """A view has certain changes if it reaches this position, and has these GTIDs."""

    coordinates: tuple[int, int]
    gtids: str


class Stream:
    """Lives as long as one replication connection.

    The file, the position in it and the GTIDs move only between transactions, because only there can the server begin a
    stream. Within a transaction, `position.unfinished` counts the changes that were read.
    """

    def __init__(
        self,
        server: Server,
        envelopes: MysqlEnvelopes,
        snapshots: Snapshots,
        watcher: SchemaWatcher,
        start: Position,
        will_read: WillRead | None = None,
    ) -> None:
        """Raises Gap."""
        self._server: Final = server
        self._envelopes: Final = envelopes
        self._settings: Final = envelopes.settings
        self._start: Final = start
        self._changes: Final = Changes(server, envelopes, watcher, will_read, self._chunk_before, snapshots.hear_row)
        self._snapshots: Final = snapshots
        self._cascades: Final = watcher.cascades
        self._by_gtids: Final = server.needs_gtids(start)
        """Whether the start is found by its GTIDs, and not by its file and position."""
        self._settled: Final = server.end().coordinates if self._by_gtids else (0, 0)
        """Up to here, another server may have transactions that were read. Only GTIDs tell them from the others."""
        self._file, self._pos, self._file_time = (
            ("none.0", 0, 0) if self._by_gtids else (start.file, start.pos, start.file_time)
        )
        self._gtids = MariadbGtids(start.gtids) if server.connection.is_mariadb else MysqlGtids(start.gtids)
        # Debezium's position lies behind the GTID of a transaction that its set still lacks.
        self._has_all_gtids = bool(start.gtids and (start.server or self._by_gtids))
        """Whether `_gtids` has every transaction before the position. Only then does the offset have them."""
        self._known = server.storable(server.end()) if server.has_gtids and not self._has_all_gtids else None
        """A later position whose GTIDs are known, if those of the start are not."""
        self._unfinished: Final = dict(start.unfinished)
        """Transactions that an earlier run has read in part, and that have not come again yet."""
        self._open: tuple[str, Begin] | None = None
        """The transaction that is being read, and its name in `Position.unfinished`."""
        self._records: list[SourceRecord] = []
        """The batch that is being filled."""

    @property
    def coordinates(self) -> tuple[int, int]:
        return file_number(self._file), self._pos

    @property
    def position(self) -> Position:
        """The position after all records that were given."""
        unfinished = self._unfinished | ({self._open[0]: self._changes.read} if self._open else {})
        position = replace(
            self._start, gtids=str(self._gtids) if self._has_all_gtids else "", unfinished=unfinished, server=BY_GTIDS
        )
        if self.coordinates < self._settled:
            return position
        return replace(
            position, file=self._file, pos=self._pos, file_time=self._file_time, server=self._server.identity
        )

    @property
    def passed(self) -> Mark:
        coordinates, gtid = self._mark()
        return Mark(coordinates, f"{self._gtids},{gtid}")

    def _wants(self, database: str, table: str) -> bool:
        return self._changes.is_captured(database, table) or self._cascades.has_parent((database, table))

    def _mark(self) -> Mark:
        """Of the open transaction. It ends somewhere after its start."""
        if self._open is None:
            return Mark(self.coordinates, "")
        return Mark((self.coordinates[0], self._pos + 1), self._open[1].gtid or "")

    def _chunk_before(self, table: str | None) -> None:
        """None stands for any table."""
        if (read := self._snapshots.table) is not None and table in (None, read):
            self._records += self._snapshots.before_change(read, self._mark())

    def batches(self, until: Position | None = None) -> Generator[list[SourceRecord], None, None]:
        """A batch is empty if nothing has come for `poll.interval.ms`."""
        if until is not None and self.coordinates >= until.coordinates:
            return
        transactions = Transactions(self._wants, self._prepared_before)
        with self._server.another() as replication, contextlib.closing(transactions):
            self._begin_batch()
            for message in transactions.messages(follow(replication, self._start, by_gtids=self._by_gtids)):
                if message is not None:
                    yield from self._handle(message)
                if until is not None and self.coordinates >= until.coordinates:
                    yield self._records
                    return
                is_due = self._changes.size >= self._full_at or time.monotonic() >= self._deadline
                if is_due or (replication.is_quiet and (self._records or self._snapshots.table)):
                    yield from self._flush()
                    if not is_due and not self._snapshots.table:
                        time.sleep(_GATHER)
                    while until is None and self._snapshots.has_work:  # until a chunk has to wait for the stream
                        yield from self._flush()
        raise lost("the server has ended the binlog")

    def _begin_batch(self) -> None:
        self._records = []
        self._full_at = self._changes.size + self._settings.batch_bytes
        self._deadline = time.monotonic() + min(self._settings.poll_interval_ms / 1000, 1)
        self._envelopes.set_clock(time.time_ns() // 1000)

    def _flush(self) -> Iterator[list[SourceRecord]]:
        yield self._records
        self._begin_batch()

    def _handle(self, message: Begin | Event | Boundary | Unreadable) -> Iterator[list[SourceRecord]]:
        match message:
            case Event():
                most = self._settings.max_batch_size
                try:
                    for records in self._changes.handle(message):
                        self._records += records
                        if len(self._records) >= most:
                            yield from self._flush()
                except Unreadable as error:
                    yield from self._handle(error)
            case Begin():
                name = message.gtid or f"file={self._file},pos={self._pos}"
                self._open = name, message
                self._changes.begin(message, name, self._unfinished.pop(name, {}))
                self._envelopes.set_clock(time.time_ns() // 1000)
            case Boundary():
                self._reach(message.event)
            case _ if self._settings.event_processing_failure_handling_mode == "warn":
                _log.warning("a change is lost", reason=str(message), file=self._file, pos=self._pos)
                self._envelopes.ledger.doubt_all()
            case _:
                yield from self._flush()
                raise message

    def _reach(self, event: Event) -> None:
        if self._open is not None:
            self._records += self._changes.commit(event)
            if gtid := self._open[1].gtid:
                self._gtids.add(gtid)
            elif self._open[1].committed:  # MySQL has logged it without an id
                self._has_all_gtids = False
            self._open = None
        if event.kind == events.FORMAT:
            self._file_time = event.time
        if event.kind == events.FORMAT or event.file == self._file:
            self._file, self._pos = event.file, event.end
        if self._known is not None and self.coordinates >= self._known.coordinates:
            self._gtids = type(self._gtids)(f"{self._known.gtids},{self._gtids}")
            self._has_all_gtids, self._known = True, None

    def _prepared_before(self, xid: bytes, commit: Event) -> Iterator[Message]:
        """Searches the files, from the newest to the oldest."""

        def is_before(event: Event | None) -> bool:
            return event is None or (event.file == file and (file != commit.file or event.end < commit.end))

        for file in reversed(self._server.files()):
            if file_number(file) > file_number(commit.file):
                continue
            search = Transactions(self._wants, lambda *_: ())
            with self._server.another() as replication, contextlib.closing(search):
                yield from (None for _ in search.messages(takewhile(is_before, read_from(replication, file))))
                if xid in search.prepared:
                    yield from search.prepared[xid].drain()
                    return
        yield Unreadable("an XA transaction commits, and the server has purged the file with its rows")
