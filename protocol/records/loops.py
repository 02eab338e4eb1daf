"""The loops over records and batches: from the compiled module if it is there, and otherwise from its twin in Python.

`pure_python.py` says what each function does. `BARNABAS_PURE_PYTHON=1` chooses the twin, for tests and benchmarks. A
compiled module that is there but cannot be loaded is an error.

Each C file is built on its own. This module also says whether the other parts of the compiled module run.
"""

from __future__ import annotations

from importlib.util import find_spec
from typing import Final

from barnabas.compiled import obstacle, wants_pure_python

__all__ = [
    "COMPILED",
    "COMPILED_CODEC",
    "COMPILED_KEY_TABLE",
    "WHY_NOT_COMPILED",
    "check",
    "decode",
    "decode_frozen",
    "describe",
    "encode",
    "fnv1a",
    "latest_batch",
    "murmur2",
    "outline",
    "plain_size",
    "retain",
    "usual_batches",
]


def _why_not_compiled() -> str | None:
    if wants_pure_python():
        return "BARNABAS_PURE_PYTHON is set"
    if find_spec("barnabas.protocol.records._compiled") is None:
        return "it was installed without a C compiler or Python's headers"
    return None


WHY_NOT_COMPILED: Final = _why_not_compiled()
COMPILED: Final = WHY_NOT_COMPILED is None
COMPILED_CODEC: Final = COMPILED and find_spec("barnabas.protocol._codec") is not None
COMPILED_KEY_TABLE: Final = COMPILED and find_spec("barnabas.protocol.records._key_table") is not None

if COMPILED:
    from barnabas.protocol.records._compiled import (  # pyright: ignore[reportMissingModuleSource]
        check,
        decode,
        decode_frozen,
        encode,
        fnv1a,
        latest_batch,
        murmur2,
        outline,
        plain_size,
        retain,
        usual_batches,
    )
else:
    from barnabas.protocol.records.pure_python import (
        check,
        decode,
        decode_frozen,
        encode,
        fnv1a,
        latest_batch,
        murmur2,
        outline,
        plain_size,
        retain,
        usual_batches,
    )


def describe() -> str:
    """Says which of the two runs, for `barnabas --version`."""
    if COMPILED and not (COMPILED_CODEC and COMPILED_KEY_TABLE):
        return "with only a part of the compiled module: install it again"
    if not COMPILED:
        return f"without the compiled module: {WHY_NOT_COMPILED}"
    nodes = f"interpret their data path, because {reason}" if (reason := obstacle()) else "run the compiled data path"
    return f"with the compiled module; nodes {nodes}"
