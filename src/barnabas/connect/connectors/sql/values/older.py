"""The forms in which a table has a value if it was written without the headers, or without its logical type."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import datetime, time
from typing import Any, Final

from barnabas.connect.connectors.sql.values.fields import Field
from barnabas.connect.connectors.sql.values.spellings import record_text
from barnabas.connect.connectors.sql.values.types import ColumnType
from barnabas.connect.connectors.sql.values.writers import Writer
from barnabas.connect.data import Schema

TIMES: Final = ("date", "time", "zoned_time", "timestamp", "instant")
_TEXTS: Final = ("text", "short text", "char", "text affinity")
_FINER: Final = re.compile(r"\.\d{3}0*[1-9]")
_NO_CHANCE: Final = 3


def coarse(field: Field) -> Field:
    """Only what Kafka's type holds."""
    value = field.value
    if isinstance(value, datetime | time):
        value = value.replace(microsecond=value.microsecond // 1000 * 1000)
    return field if value is None else field._replace(value=value, text=None)


def loses_text(field: Field, writer: Writer, written: Any) -> bool:
    """Whether the column takes the record's own form, which stands for other values too."""
    if field.text is None or field.value is None or field.kind not in (*TIMES, "bits"):
        return False
    with suppress(ValueError):
        return bool(writer(coarse(field)) == written and coarse(field).meaning() != field.meaning())
    return False


def other_forms(field: Field, kind: ColumnType, writer: Writer) -> Iterator[Any]:
    if field.kind not in (*TIMES, "bits", "decimal") or field.value is None:
        return
    forms = [] if field.kind == "bits" else [coarse(field)]
    if kind.family in _TEXTS:
        forms += [Field(None, record_text(field)), field._replace(is_bare=False)]
        if isinstance(field.value, bytes):
            forms.append(Field(Schema("bytes"), field.value))
    for form in forms:
        with suppress(ValueError):  # then no row has it
            yield writer(form)


def is_finer(value: object) -> bool:
    """Than milliseconds."""
    return _FINER.search(str(value)) is not None


def were_cut(neighbours: Sequence[object]) -> bool:
    """Of times with microseconds, one in a thousand has whole milliseconds by chance."""
    return sum(not is_finer(each) for each in neighbours) >= min(_NO_CHANCE, len(neighbours))
