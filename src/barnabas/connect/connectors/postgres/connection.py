"""A connection to the server, made from the connector's settings alone."""

from __future__ import annotations

import contextlib
import select
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, Self

import psycopg
from psycopg import pq, sql

from barnabas.connect.connectors.capture.task import Stopping
from barnabas.connect.connectors.libpq import NO_FILE, connect
from barnabas.connect.connectors.postgres.settings import PostgresSettings

_SESSION: Final = """
    SET DateStyle = ISO; SET TimeZone = UTC; SET IntervalStyle = iso_8601; SET bytea_output = hex;
    SET extra_float_digits = 3; SET standard_conforming_strings = on; SET row_security = off;
    SET client_min_messages = warning;
    SELECT set_config(name, '0', false) FROM pg_settings WHERE name IN
        ('statement_timeout', 'transaction_timeout', 'idle_session_timeout', 'idle_in_transaction_session_timeout')
"""
"""Fixes the text of values. Without `row_security`, a snapshot fails rather than miss rows that a policy hides."""
_PASSING: Final = ("08", "40", "53", "57", "55006", "55P03")
"""SQLSTATEs: a broken connection, a conflict, a lack of resources, a shutdown, a slot in use, a lock's timeout."""
_TICK: Final = 0.2
"""Seconds between two checks of whether the task is stopping."""
_LINGER: Final = 0.01
"""Seconds for which a batch waits for more data."""
_LONGEST_BATCH: Final = 0.1
"""Seconds for which it grows while data keeps coming. Each batch costs the worker as much as a hundred changes."""
_TRICKLE: Final = 4096
_GATHER: Final = 0.002
"""The server sends each change on its own. After a read of few bytes, more gather in the socket for these seconds."""
_BATCH_BYTES: Final = 2 << 20


class Connection:
    """Closes at the end of a `with` block. Its methods raise psycopg's errors."""

    def __init__(
        self, settings: PostgresSettings, is_stopping: Callable[[], bool], *, for_replication: bool = False
    ) -> None:
        self._settings: Final = settings
        self._is_stopping: Final = is_stopping
        tls, of_tls = settings.tls()
        options = {**_options(settings, for_replication), **of_tls}
        self._psycopg: Final = connect(tls, options, autocommit=True)
        self._libpq: Final = self._psycopg.pgconn
        self.is_copying = False
        self.while_waiting: Callable[[], None] = lambda: None
        warnings: set[str | None] = set()
        self._psycopg.add_notice_handler(lambda notice: warnings.add(notice.sqlstate))
        self.warnings: Final = warnings
        """The SQLSTATEs of the server's warnings so far."""
        with contextlib.ExitStack() as on_failure:
            on_failure.enter_context(self)
            self.run(sql.SQL(_SESSION))
            on_failure.pop_all()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._psycopg.close()

    @property
    def server_version(self) -> int:
        """For example 150004."""
        return self._libpq.server_version

    def query(self, text: str, *parameters: object) -> list[tuple[Any, ...]]:
        """Rows with Python's types, for a short query of the catalog."""
        return self._psycopg.execute(text.encode(), parameters).fetchall()

    def run(self, statement: sql.Composable) -> list[str | None]:
        """Run a statement that may take long, or begin a COPY. Returns the first row, as text."""
        self._libpq.send_query(statement.as_bytes(self._psycopg))
        self._flush()
        return self._results()

    def receive(self, most: int, timeout_seconds: float) -> list[bytes]:
        """The next frames of a COPY, whose end clears `is_copying`. Waits up to `timeout_seconds` for the first."""
        most = min(most, self._settings.max_queue_size)
        room = min(self._settings.max_queue_size_in_bytes or _BATCH_BYTES, _BATCH_BYTES)
        frames: list[bytes] = []
        next_frame, deadline = self._libpq.get_copy_data, None
        room_at_last_read = room + _TRICKLE
        while len(frames) < most and room > 0:
            size, data = next_frame(True)
            if size > 0:
                frames.append(data.tobytes())
                room -= size
            elif size < 0:
                self.is_copying = False
                self._results()
                break
            else:
                if frames:
                    deadline = deadline or time.monotonic() + min(timeout_seconds, _LONGEST_BATCH)
                    if 0 < room_at_last_read - room < _TRICKLE and time.monotonic() < deadline:
                        time.sleep(_GATHER)
                room_at_last_read = room
                if not self._read(timeout_seconds if deadline is None else min(deadline - time.monotonic(), _LINGER)):
                    break
        return frames

    def tick(self) -> None:
        """Call it now and then during a long wait."""
        if self._is_stopping():
            self._psycopg.cancel_safe(timeout=5)
            raise Stopping
        self.while_waiting()

    def maybe_roll_back(self) -> None:
        if self._libpq.transaction_status in (pq.TransactionStatus.INTRANS, pq.TransactionStatus.INERROR):
            self.run(sql.SQL("ROLLBACK"))

    def send(self, frame: bytes) -> None:
        self._libpq.put_copy_data(frame)
        self._flush()

    def _results(self) -> list[str | None]:
        row: list[str | None] = []
        for result in self._each_result():
            if result.status == pq.ExecStatus.FATAL_ERROR:
                with contextlib.suppress(psycopg.OperationalError):  # the server's own reason says more
                    next(self._each_result(), None)  # frees the connection for the next statement
                raise psycopg.errors.error_from_result(result)
            if result.status in (pq.ExecStatus.COPY_OUT, pq.ExecStatus.COPY_BOTH):
                self.is_copying = True
                break
            if result.ntuples:
                values = (result.get_value(0, column) for column in range(result.nfields))
                row = [None if value is None else value.decode() for value in values]
        return row

    def _each_result(self) -> Iterator[pq.abc.PGresult]:
        while True:
            while self._libpq.is_busy():
                if not self._read(_TICK):
                    self.tick()
            if (result := self._libpq.get_result()) is None:
                return
            yield result

    def _read(self, timeout_seconds: float) -> bool:
        """Whether data came in time."""
        if is_readable := self._wait(select.POLLIN, timeout_seconds):
            self._libpq.consume_input()
        return is_readable

    def _flush(self) -> None:
        while self._libpq.flush():
            if not self._wait(select.POLLOUT, _TICK) and self._is_stopping():
                raise Stopping

    def _wait(self, event: int, seconds: float) -> bool:
        poller = select.poll()
        poller.register(self._libpq.socket, event)
        return bool(poller.poll(max(seconds, 0) * 1000))


def _options(settings: PostgresSettings, for_replication: bool) -> dict[str, object]:
    return {
        "host": settings.database_hostname,
        "port": settings.database_port,
        "dbname": settings.database_dbname,
        "user": settings.database_user,
        "password": settings.database_password,
        "sslcert": str(settings.database_sslcert or NO_FILE),
        "sslkey": str(settings.database_sslkey or NO_FILE),
        "sslpassword": settings.database_sslpassword or "none",  # without one, OpenSSL would ask at the terminal
        "replication": "database" if for_replication else "false",
        "application_name": f"barnabas {settings.topic_prefix}",
        "client_encoding": "UTF8",
        "connect_timeout": 20,
        "keepalives": int(settings.database_tcp_keepalive),
        "keepalives_idle": 30,
        "keepalives_interval": 10,
        "tcp_user_timeout": 60_000,
    }


def is_passing(error: psycopg.Error) -> bool:
    return error.sqlstate.startswith(_PASSING) if error.sqlstate else isinstance(error, psycopg.OperationalError)


def listed(parts: Sequence[sql.Composable]) -> sql.Composable:
    return sql.SQL(", ").join(parts)
