"""Encodes JSON that a person typed with a schema of the registry.

A child process does it. A pattern in a JSON Schema can take for ever on some text, and no thread can interrupt that.
"""

from __future__ import annotations

import pickle
import subprocess
import sys
from typing import Final

import trio

from barnabas.client.errors import SerializationError
from barnabas.client.schemas.formats import written_with
from barnabas.client.schemas.framing import prefix
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import WithReferences
from barnabas.client.schemas.serializers import check_rules
from barnabas.operations.records import encoder

CPU_SECONDS: Final = 10
_CHILDREN: Final = trio.lowlevel.RunVar[trio.Lock]("encoding child")


async def encode_json(registry: SchemaRegistry, id: int, subject: str, text: str, message: str = "") -> bytes:
    """The bytes for a record, with the schema's id in front. SerializationError if the text does not fit the schema.

    `message` is the full name of a Protobuf message, by default the schema's first.
    """
    written = await written_with(registry, id, subject)
    check_rules(subject, written.schema)
    if message and written.schema.type != "PROTOBUF":
        raise SerializationError(f"schema {id} has no message {message}")
    return prefix(id) + await _in_child(written, message, text, f"it does not fit schema {id}")


async def sample_json(registry: SchemaRegistry, id: int, subject: str, message: str = "") -> str:
    """A text for `encode_json`. Under unusual constraints it may need a correction. Raises SerializationError."""
    written = await written_with(registry, id, subject)
    return (await _in_child(written, message, None, f"schema {id}")).decode()


async def _in_child(written: WithReferences, message: str, text: str | None, refusal: str) -> bytes:
    try:
        one_child = _CHILDREN.get()
    except LookupError:
        _CHILDREN.set(one_child := trio.Lock())
    async with one_child:
        child = await trio.run_process(
            [sys.executable, "-P", "-m", encoder.__name__],
            stdin=pickle.dumps((written, message, text, CPU_SECONDS)),
            capture_stdout=True,
            stderr=subprocess.DEVNULL,
            check=False,
        )
    if child.returncode == 0:
        return child.stdout
    why = child.stdout.decode() if child.returncode == encoder.REFUSED else "the check took too long, or failed"
    raise SerializationError(f"{refusal}: {why}")
