"""Records like an application's: each has a key, and a value of JSON-like text that lz4 shrinks to about half."""

from __future__ import annotations

import random

HEADERS = [("trace-id", b"4bf92f3577b34da6a3ce929d0e0e4736"), ("source", b"checkout")]
_STATES = ("created", "paid", "packed", "shipped", "delivered", "returned")


def key(number: int) -> bytes:
    """Keys differ in length, as real ones do."""
    return b"customer-%d" % number


def values(count: int, size: int) -> list[bytes]:
    """Different values of exactly this size, the same in every run."""
    chance = random.Random(size)

    def value() -> bytes:
        text = ""
        while len(text) < size:
            text += f'{{"order":"{chance.getrandbits(48):012x}","state":"{chance.choice(_STATES)}",'
            text += f'"cents":{chance.randrange(100_000)},"at":{1_790_000_000 + chance.randrange(86_400)}}},'
        return text[:size].encode()

    return [value() for _ in range(count)]


def keyed(count: int, size: int) -> list[tuple[bytes, bytes]]:
    """Pairs of a key and a value."""
    return [(key(number * 37), value) for number, value in enumerate(values(count, size))]
