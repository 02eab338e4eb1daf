"""Four bytes tell other protocols from a frame's length."""

from __future__ import annotations

import pytest

from barnabas.net.wrong_protocol import foreign_protocol


@pytest.mark.parametrize(
    ("beginning", "protocol"),
    [
        (b"HTTP/1.1 400", "HTTP"),
        (b"<!DOCTYPE html>", "HTTP"),
        (b"GET / HTTP/1.1", "HTTP"),
        (bytes.fromhex("15030300020246"), "TLS"),
        (bytes.fromhex("16030100f8"), "TLS"),
        (b"SSH-2.0-OpenSSH", "a protocol that begins with 'SSH-'"),
        (b"-ERR unknown", "a protocol that begins with '-ERR'"),
        (bytes.fromhex("00000064"), None),
        (bytes.fromhex("06400000"), None),  # 100 MB, the most that a broker takes
        (bytes.fromhex("7fffffff"), None),
        (bytes.fromhex("fffffffb"), None),
    ],
)
def test_what_it_is(beginning: bytes, protocol: str | None) -> None:
    assert foreign_protocol(int.from_bytes(beginning[:4], "big", signed=True)) == protocol
