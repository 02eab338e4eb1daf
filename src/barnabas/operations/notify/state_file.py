"""The file in which a host remembers between rounds. It can be written when its disk is full."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

import msgspec

from barnabas.operations.notify.rules import State

NAME: Final = "notify.json"
_ROOM: Final = 128 * 1024


def load(file: Path) -> State:
    """Raises OSError, and ValueError if it is corrupt."""
    try:
        return msgspec.json.decode(file.read_bytes(), type=State)
    except FileNotFoundError:
        return State()


def save(file: Path, state: State) -> None:
    """Raises OSError. Overwrites the file in place and pads it with spaces, so that it needs no new block.

    A crash may leave it corrupt, which costs a repeated message.
    """
    with open(os.open(file, os.O_WRONLY | os.O_CREAT, 0o666), "wb") as stream:
        stream.write(msgspec.json.encode(state).ljust(max(os.fstat(stream.fileno()).st_size, _ROOM)))
