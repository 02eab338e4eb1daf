"""Random messages for the tests of the codec."""

from __future__ import annotations

from collections.abc import Callable
from random import Random

import pytest

from barnabas.protocol.message import Message
from tests.support.protocol.random_messages import MessageMaker, all_cases

Make = Callable[[type[Message], int, int], Message]
Cases = list[tuple[type[Message], int]]


@pytest.fixture(scope="session")
def make_message() -> Make:
    """A function of class, version and seed."""

    def make(cls: type[Message], version: int, seed: int) -> Message:
        return MessageMaker(cls, version, Random(f"{cls.NAME} {version} {seed}")).message()

    return make


@pytest.fixture(scope="session")
def cases() -> Cases:
    return all_cases()
