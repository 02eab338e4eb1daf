"""The child process of `encoding`. It reads a schema and JSON, and writes the bytes or the reason for a refusal."""

from __future__ import annotations

import json
import pickle
import resource
import sys
from typing import Any, Final

from barnabas.client.schemas.formats import format_of
from barnabas.operations.records.bare import Bare

REFUSED: Final = 3


def main() -> int:
    written, message, text, seconds = pickle.load(sys.stdin.buffer)
    resource.setrlimit(resource.RLIMIT_CPU, (seconds, seconds))
    try:
        format: Any = Bare.of(written) or format_of(written)
        data = format.encode_as(message, json.loads(text)) if message else format.encode_json(json.loads(text))
    except Exception as error:  # noqa: BLE001 - the libraries raise many kinds for bad data, and the parent tells it
        sys.stdout.buffer.write(str(error)[:1000].encode(errors="backslashreplace"))
        return REFUSED
    sys.stdout.buffer.write(data)
    return 0


if __name__ == "__main__":
    sys.exit(main())
