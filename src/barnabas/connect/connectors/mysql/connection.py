"""A connection whose waits end when the task stops. PyMySQL logs in and sends, and the responses are read here."""

from __future__ import annotations

import math
import selectors
import ssl
from collections.abc import Callable, Iterator
from typing import Final, Self

from pymysql import err
from pymysql.constants import COMMAND, CR

from barnabas.connect.api import SettingError
from barnabas.connect.connectors.capture.task import Stopping
from barnabas.connect.connectors.mysql.settings import MysqlSettings
from barnabas.connect.connectors.mysql.wire import result_row
from barnabas.connect.connectors.mysql_login import log_in

_SESSION: Final = """
    SET time_zone = '+00:00', sql_mode = 'ALLOW_INVALID_DATES', sql_select_limit = 18446744073709551615,
        sql_big_selects = 1, max_sort_length = 32768, wait_timeout = 2000000, net_write_timeout = 2000000,
        lock_wait_timeout = {}, {} = 0
"""
_CONTINUED: Final = 0xFFFFFF
_OK, _END, _ERROR = 0, 254, 255
_RECEIVED: Final = 1 << 18


class Connection:
    def __init__(self, settings: MysqlSettings, is_stopping: Callable[[], bool]) -> None:
        self.settings: Final = settings
        self._is_stopping: Final = is_stopping
        try:
            self._driver = log_in(
                settings.tls(),
                settings.database_ssl_truststore,
                self._identify,
                settings.connect_timeout_ms / 1000,
                host=settings.database_hostname,
                port=settings.database_port,
                user=settings.database_user,
                password=settings.database_password.encode(),
                autocommit=True,
            )
        except OSError as error:  # the driver wraps those of the network
            raise SettingError("database.ssl.mode", f"the truststore and the keystore must be PEM: {error}") from None
        self.is_mariadb: Final[bool] = "mariadb" in self._driver.server_version.lower()
        self.is_quiet = False
        """Whether all that the server has sent is read."""
        self._socket: Final = self._driver._sock
        self._data, self._at = bytearray(), 0
        limit = "max_statement_time" if self.is_mariadb else "max_execution_time"
        self.query(_SESSION.format(max(1, settings.snapshot_lock_timeout_ms // 1000), limit))

    def _identify(self, context: ssl.SSLContext) -> None:
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # the certificates that MySQL makes would fail
        if keystore := self.settings.database_ssl_keystore:
            context.load_cert_chain(keystore, password=self.settings.database_ssl_keystore_password or "none")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._driver.close()

    def another(self) -> Connection:
        return Connection(self.settings, self._is_stopping)

    def query(self, statement: str) -> list[list[str]]:
        """NULL is the empty text."""
        rows = (result_row(packet) for packet in self.rows(statement) if packet)
        return [[(cell or b"").decode(errors="replace") for cell in row] for row in rows]

    def rows(self, statement: str) -> Iterator[bytes | None]:
        """The packet of each row, or None while the server is busy. Read them all before the next command."""
        self.send(COMMAND.COM_QUERY, statement.encode())
        for packet in self.packets():
            if packet is None:
                yield None
            elif packet[0] == _OK:
                return
        yield from self.packets()

    def send(self, command: int, data: bytes) -> None:
        self._socket.setblocking(True)
        self._driver._execute_command(command, data)
        self._socket.setblocking(False)

    def packets(self, timeout_seconds: float = 0.5, silence: float = math.inf) -> Iterator[bytes | None]:
        """Those up to the next end mark. None comes before each wait, which lasts for at most `timeout_seconds`."""
        data, parts = self._data, b""
        while True:
            start = self._at + 4
            end = start + int.from_bytes(data[self._at : start - 1], "little")
            if end > len(data):
                waited = 0.0
                while not self._receive():
                    if waited > silence:
                        raise lost("the server sends no heartbeats")
                    yield None
                    waited += self._wait(timeout_seconds)
                continue
            packet, self._at = parts + data[start:end], end
            if end - start == _CONTINUED:
                parts = packet
                continue
            if packet[0] == _ERROR:
                err.raise_mysql_exception(packet)
            if packet[0] == _END and len(packet) < 9:
                return
            parts = b""
            yield packet

    def _receive(self) -> bool:
        try:
            received = self._socket.recv(_RECEIVED)
        except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
            self.is_quiet = True
            return False
        except OSError as error:
            raise lost(str(error)) from None
        if not received:
            raise lost("the server has closed it")
        del self._data[: self._at]
        self._data += received
        self._at, self.is_quiet = 0, False
        return True

    def _wait(self, seconds: float) -> float:
        """Returns the seconds that have passed in vain."""
        if self._is_stopping():
            raise Stopping
        with selectors.DefaultSelector() as selector:
            selector.register(self._socket, selectors.EVENT_READ)
            return 0 if selector.select(seconds) else seconds


def lost(reason: str) -> Exception:
    error: Exception = err.OperationalError(CR.CR_SERVER_LOST, f"the connection is lost: {reason}")
    return error


def quoted(*names: str) -> str:
    return ".".join(f"`{name.replace('`', '``')}`" for name in names)


def literal(text: str) -> str:
    return f"_utf8mb4 x'{text.encode().hex()}'"
