"""The decoder, on frames as PostgreSQL's manual lays them out."""

import struct

import pytest

from barnabas.connect.connectors.postgres import pgoutput as pg


def frame(payload, lsn=500):
    return struct.pack(">cQQQ", b"w", lsn, 0, 0) + payload


def row(*values):
    parts = (
        value if isinstance(value, bytes) else b"t" + struct.pack(">I", len(value.encode())) + value.encode()
        for value in values
    )
    return struct.pack(">H", len(values)) + b"".join(parts)


OID = struct.pack(">I", 2**32 - 2)
FRAMES = [
    (struct.pack(">cQQ?", b"k", 7, 0, True), pg.Keepalive(7, True)),
    (frame(struct.pack(">cQqI", b"B", 600, 1, 2**32 - 1)), pg.Begin(500, 600, 946_684_800_000_001, 2**32 - 1)),
    (frame(struct.pack(">cBQQq", b"C", 0, 600, 648, 1)), pg.Commit(648)),
    (frame(struct.pack(">cQ", b"O", 9) + b"west\0"), pg.Origin("west", 9)),
    (
        frame(b"R" + OID + "s\0größe\0d".encode() + struct.pack(">HB3sIi", 1, 1, b"id\0", 23, -1)),
        pg.Relation(2**32 - 2, "s", "größe", "d", (pg.Attribute("id", 23, -1, True),)),
    ),
    (frame(b"I" + OID + b"N" + row("é", b"n", "")), pg.Change(500, "INSERT", 2**32 - 2, None, ["é", None, ""])),
    (frame(b"U" + OID + b"N" + row(b"u", "1")), pg.Change(500, "UPDATE", 2**32 - 2, None, [pg.Toast.UNCHANGED, "1"])),
    (frame(b"U" + OID + b"O" + row("1") + b"N" + row("22")), pg.Change(500, "UPDATE", 2**32 - 2, ["1"], ["22"])),
    (frame(b"D" + OID + b"K" + row("1", b"n")), pg.Change(500, "DELETE", 2**32 - 2, ["1", None], None)),
    (frame(struct.pack(">cIBII", b"T", 2, 3, 11, 12)), pg.Truncate(500, (11, 12))),
    (frame(struct.pack(">cBQ2sI2s", b"M", 1, 500, b"p\0", 2, b"\0\xff")), pg.LogicalMessage(500, True, "p", b"\0\xff")),
]


@pytest.mark.parametrize(("data", "message"), FRAMES)
def test_a_whole_frame_is_read_and_each_shorter_one_is_refused(data, message):
    assert pg.decode(data) == message
    for size in range(len(data)):
        with pytest.raises(pg.ProtocolError):
            pg.decode(data[:size])


@pytest.mark.parametrize("data", [b"x" * 40, frame(b"S1234"), frame(b"I" + OID + b"N" + row(b"b\0\0\0\0"))])
def test_what_this_version_of_the_protocol_lacks_is_refused(data):
    with pytest.raises(pg.ProtocolError, match="unknown kind"):
        pg.decode(data)


def test_an_lsn_is_written_as_postgresql_writes_it():
    assert pg.lsn_text(pg.parse_lsn("16/B374D848")) == "16/B374D848"
    assert pg.parse_lsn("1/0") == 2**32
