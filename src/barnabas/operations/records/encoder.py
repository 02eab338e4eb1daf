"""The child process of `encoding`. It reads a schema and JSON, and writes the bytes or the reason for a refusal.

Without JSON, it writes a sample.
"""

from __future__ import annotations

import pickle
import sys
from datetime import UTC, datetime
from typing import Any, Final

from barnabas import system
from barnabas.client.schemas.formats import format_of
from barnabas.operations.records.json_text import json_of
from barnabas.operations.records.samples.sample import sample_of
from barnabas.schemas.json.numbers import read_exactly

REFUSED: Final = 3
_LONGEST_SAMPLE: Final = 100_000


def main() -> int:
    written, message, text, seconds = pickle.load(sys.stdin.buffer)
    system.limit_cpu(seconds)
    try:
        if text is None:
            data = json_of(
                sample_of(written, message, datetime.now(UTC).replace(microsecond=0)), _LONGEST_SAMPLE
            ).encode()
        else:
            format: Any = format_of(written)
            data = format.encode_as(message, read_exactly(text)) if message else format.encode_json(read_exactly(text))
    except Exception as error:  # noqa: BLE001 - the libraries raise many kinds for bad data, and the parent tells it
        sys.stdout.buffer.write(str(error)[:1000].encode(errors="backslashreplace"))
        return REFUSED
    sys.stdout.buffer.write(data)
    return 0


if __name__ == "__main__":
    sys.exit(main())
