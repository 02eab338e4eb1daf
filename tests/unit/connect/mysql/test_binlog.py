"""Events that no test's server writes, GTIDs and offsets."""

import struct
import zlib

import pytest

from barnabas.connect.api import ConnectError
from barnabas.connect.connectors.mysql.binlog import events
from barnabas.connect.connectors.mysql.binlog.documents import json_text
from barnabas.connect.connectors.mysql.binlog.gtids import MysqlGtids
from barnabas.connect.connectors.mysql.binlog.transactions import Transactions
from barnabas.connect.connectors.mysql.errors import Unreadable
from barnabas.connect.connectors.mysql.position import Position, Progress

SERVER = "123e4567-e89b-12d3-a456-426614174000"


def packet(kind, body=b"", *, end=0, flags=0):
    event = struct.pack("<IBIIIH", 1, kind, 1, 23 + len(body), end, flags) + body
    return b"\0" + event + struct.pack("<I", zlib.crc32(event))


def read(*packets):
    return list(events.events_in([packet(events.FORMAT, b"\1"), *packets]))[1:]


@pytest.mark.parametrize(("kind", "flags", "stops"), [(99, 0, True), (99, 0x80, False), (events.INCIDENT, 0, True)])
def test_an_unknown_event_passes_only_if_it_says_that_it_may(kind, flags, stops):
    messages = Transactions(lambda *_: True, lambda *_: ()).messages(read(packet(kind, flags=flags)))
    assert isinstance(next(messages), Unreadable) == stops


def test_a_damaged_event_is_refused():
    with pytest.raises(ConnectError, match="wrong checksum"):
        read(packet(events.XID, b"good").replace(b"good", b"gold"))


def test_places_go_on_beyond_four_gigabytes():
    found = read(packet(events.XID, end=2**32 - 3), packet(events.XID, end=20), packet(events.HEARTBEAT, end=20))
    assert [each.end for each in found] == [2**32 - 3, 2**32 + 20, 2**32 + 20]


def test_a_compressed_transaction_ends_where_its_payload_does():
    inner = struct.pack("<IBIIIH", 1, events.XID, 1, 22, 0, 0) + b"xid"
    [event] = read(packet(events.PAYLOAD, b"\2\1\0\0" + events.zstd.compress(inner), end=500))
    assert (event.kind, event.body, event.end) == (events.XID, b"xid", 500)


def test_binary_json():
    data = bytes.fromhex("00 0100 1e00 0b000100 020c00 61 0200 1200 05ffff 0b0a00") + struct.pack("<d", 1e15)
    assert json_text(data) == '{"a": [-1, 1e15]}'


def test_gtids_join_their_neighbours():
    gtids = MysqlGtids(f"{SERVER}:1-3:5:9:tag:1")
    gtids.add(f"{SERVER}:4")
    gtids.add(f"{SERVER}:tag:2")
    assert str(gtids) == f"{SERVER}:1-5:9-9,{SERVER}:tag:1-2"


def test_an_offset_keeps_all_of_a_position():
    position = Position("b.000001", 9, "0-1-2", "1", 7, {"0-1-3": {"a.t": 2}}, Progress(("a", "t"), {"id": "1"}, 5))
    assert Position.from_offset(position.to_offset()) == position


@pytest.mark.parametrize("wrong", [{"file": "b"}, {"pos": "9"}, {"pos": 0}, {"gtids": "x"}, {"unfinished": "["}])
def test_a_wrong_offset_is_refused(wrong):
    with pytest.raises(ValueError, match=r"\w"):
        Position.from_offset({"file": "b.1", "pos": 9} | wrong)
