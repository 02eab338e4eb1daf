"""The limit for a broker in Python: a server that only reads the frame, writes it to a file and answers.

It is no broker. It checks nothing, has no index, and keeps only the latest batch of a topic for fetches. It speaks one
old version of each request that librdkafka needs, and imports nothing of Barnabas. What one read brings gets one write
and one send. Every topic exists, with three partitions.

python limit.py PROPERTIES
"""

from __future__ import annotations

import os
import select
import socket
import sys
import time
from pathlib import Path
from struct import pack, unpack_from

PRODUCE, FETCH, METADATA, OFFSET_COMMIT, FIND_COORDINATOR, API_VERSIONS = 0, 1, 3, 8, 10, 18
VERSIONS = {PRODUCE: 3, FETCH: 4, METADATA: 4, OFFSET_COMMIT: 2, FIND_COORDINATOR: 0, API_VERSIONS: 3}
PARTITIONS = 3
WAIT_SECONDS = 0.5
"""A fetch that got nothing for this long is answered."""


def framed(correlation_id: bytes, body: bytes) -> bytes:
    return pack(">i", len(body) + 4) + correlation_id + body


def after_string(frame: bytes, at: int) -> int:
    return at + 2 + max(0, unpack_from(">h", frame, at)[0])


class Server:
    """Requests name one topic each, as librdkafka's do under the benchmark's loads."""

    def __init__(self, host: str, port: int, file: int) -> None:
        self._address = pack(">ih", 1, len(host)) + host.encode() + pack(">i", port)
        self._listener = socket.create_server((host, port), backlog=1024)
        self._file = file
        self._ends: dict[bytes, int] = {}
        self._latest: dict[bytes, bytes] = {}
        self._waiting: dict[socket.socket, tuple[bytes, bytes, float]] = {}

    def serve(self) -> None:
        poll = select.epoll()
        poll.register(self._listener, select.EPOLLIN)
        connections: dict[int, tuple[socket.socket, bytes]] = {}
        while True:
            for descriptor, _ in poll.poll(WAIT_SECONDS):
                if descriptor == self._listener.fileno():
                    connection, _ = self._listener.accept()
                    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    connections[connection.fileno()] = connection, b""
                    poll.register(connection, select.EPOLLIN)
                    continue
                connection, rest = connections[descriptor]
                try:
                    if data := connection.recv(1 << 16):
                        connections[descriptor] = connection, self._handle(connection, rest + data)
                        continue
                except ConnectionError:
                    pass  # the client has left
                del connections[descriptor]
                self._waiting.pop(connection, None)
                connection.close()
            if self._waiting:
                self._answer_fetches()

    def _handle(self, connection: socket.socket, data: bytes) -> bytes:
        """Answer the whole frames, and return what is left."""
        answers, start, write = [], 0, False
        while start + 4 <= len(data) and (end := start + 4 + unpack_from(">i", data, start)[0]) <= len(data):
            api, _, correlation_id, length = unpack_from(">hh4sh", data, start + 4)
            at = start + 14 + max(0, length)
            if api == PRODUCE:
                answers.append(framed(correlation_id, self._produce(data, at)))
                write = True
            elif api == FETCH:
                self._fetch(connection, correlation_id, data, at)
            elif api == OFFSET_COMMIT:
                answers.append(framed(correlation_id, self._commit(data, at)))
                write = True
            else:
                answers.append(framed(correlation_id, self._describe(api, data, at)))
            start = end
        if write:
            os.write(self._file, data[:start])
        if answers:
            connection.sendall(b"".join(answers))
        return data[start:]

    def _produce(self, data: bytes, at: int) -> bytes:
        topic_at = after_string(data, at) + 10
        batch_at = after_string(data, topic_at) + 12
        place = data[topic_at : batch_at - 4]  # the topic, a count of one, and the partition
        size, offset = unpack_from(">i", data, batch_at - 4)[0], self._ends.get(place, 0)
        self._ends[place] = offset + 1
        self._latest[place] = data[batch_at + 8 : batch_at + size]
        return b"\0\0\0\1" + place + pack(">hqqi", 0, offset, -1, 0)

    def _fetch(self, connection: socket.socket, correlation_id: bytes, data: bytes, at: int) -> None:
        offset_at = after_string(data, at + 21) + 8
        self._waiting[connection] = correlation_id, data[at + 21 : offset_at + 8], time.monotonic() + WAIT_SECONDS

    def _answer_fetches(self) -> None:
        now = time.monotonic()
        for connection, (correlation_id, wanted, deadline) in list(self._waiting.items()):
            place, end = wanted[:-8], self._ends.get(wanted[:-8], 0)
            batch = pack(">q", end - 1) + self._latest[place] if int.from_bytes(wanted[-8:]) < end else b""
            if batch or now > deadline:
                del self._waiting[connection]
                body = pack(">ii", 0, 1) + place + pack(">hqqii", 0, end, end, 0, len(batch)) + batch
                try:
                    connection.sendall(framed(correlation_id, body))
                except ConnectionError:
                    continue  # the next read finds the connection closed

    def _commit(self, data: bytes, at: int) -> bytes:
        topic_at = after_string(data, after_string(data, at) + 4) + 12
        at = after_string(data, topic_at) + 4
        answer = b"\0\0\0\1" + data[topic_at:at]
        for _ in range(unpack_from(">i", data, at - 4)[0]):
            answer += data[at : at + 4] + b"\0\0"
            at = after_string(data, at + 12)
        return answer

    def _describe(self, api: int, data: bytes, at: int) -> bytes:
        if api == API_VERSIONS:
            ranges = b"".join(pack(">hhhb", key, 0, version, 0) for key, version in VERSIONS.items())
            return pack(">hb", 0, len(VERSIONS) + 1) + ranges + pack(">ib", 0, 0)
        if api == FIND_COORDINATOR:
            return b"\0\0" + self._address
        if api != METADATA:
            raise ValueError(f"the limit does not know the API {api}")
        count = max(0, unpack_from(">i", data, at)[0])
        answer = pack(">ii", 0, 1) + self._address + pack(">hh5sii", -1, 5, b"limit", 1, count)
        partitions = b"".join(pack(">hiiiiii", 0, index, 1, 1, 1, 1, 1) for index in range(PARTITIONS))
        at += 4
        for _ in range(count):
            name, at = data[at : after_string(data, at)], after_string(data, at)
            answer += b"\0\0" + name + pack(">?i", False, PARTITIONS) + partitions
        return answer


def main(file: str) -> None:
    properties = dict(line.split("=", 1) for line in Path(file).read_text().splitlines())
    host, port = properties["listeners"].split(",")[0].removeprefix("PLAINTEXT://").split(":")
    Server(host, int(port), os.open(properties["log.dirs"], os.O_WRONLY | os.O_CREAT | os.O_APPEND)).serve()


if __name__ == "__main__":
    main(sys.argv[1])
