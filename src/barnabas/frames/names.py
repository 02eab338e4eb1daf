"""Finds the fields that a query's text refers to. DuckDB ignores the case of a name, even in quotes."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import count
from typing import Final

import pyarrow as pa
from pyarrow import types

from barnabas.schemas.json.inference import alike

_ALL_COLUMNS: Final = re.compile(r"(?:select|distinct|all|[,.])\s*\*|\bcolumns\s*\(", re.IGNORECASE)


def alike_in(type: pa.DataType) -> Iterator[list[str]]:
    """The groups of fields that differ only in case, at any depth."""
    fields = [type.field(index) for index in range(type.num_fields)]
    yield from alike(each.name for each in fields)
    for each in fields:
        yield from alike_in(each.type)


class Wording:
    """It looks only for words, so it may take a comment or an alias for a field."""

    def __init__(self, text: str) -> None:
        self._text: Final = text
        self._has_all: Final = bool(_ALL_COLUMNS.search(text)) or not self._has("select", flags=re.IGNORECASE)

    def may_use(self, path: Sequence[str]) -> bool:
        """Whether it may read this field, or all of a struct that has it."""
        return self._has_all or any(self._has(name, r'(?!"?\.)', re.IGNORECASE) for name in path)

    def told_apart(self, type: pa.DataType, renamed: dict[tuple[str, ...], list[str]]) -> pa.DataType:
        """The type with names that DuckDB can tell apart. `renamed` gets the new names of each group of alike ones."""
        if types.is_list(type):
            return pa.list_(self.told_apart(type.value_type, renamed))
        if types.is_map(type):
            return pa.map_(type.key_type, self.told_apart(type.item_type, renamed))
        if not types.is_struct(type):
            return type
        names = {each.name: each.name for each in type}
        for group in alike(names):
            renamed[tuple(group)] = new = self._names_for(group, {each.upper() for each in names.values()})
            names.update(zip(group, new, strict=True))
        return pa.struct([(names[each.name], self.told_apart(each.type, renamed)) for each in type])

    def _names_for(self, group: Sequence[str], taken: set[str]) -> list[str]:
        """Each gets a number. A field keeps its name only if that is the query's one spelling of it."""
        numbers = (number for number in count() if f"{group[0]}_{number}".upper() not in taken)
        numbered = [f"{name}_{number}" for name, number in zip(group, numbers, strict=False)]
        written = set(re.findall(_word(group[0]), self._text, re.IGNORECASE)) or {group[0]}
        return [
            name if written == {name} and not self._has(other, flags=re.IGNORECASE) else other
            for name, other in zip(group, numbered, strict=True)
        ]

    def _has(self, name: str, after: str = "", flags: int = 0) -> bool:
        return re.search(_word(name) + after, self._text, flags) is not None


def quoted(name: str) -> str:
    """Any name may be a keyword."""
    return '"{}"'.format(name.replace('"', '""'))


def has_word(text: str, name: str) -> bool:
    return re.search(_word(name), text) is not None


def _word(name: str) -> str:
    return rf"(?<!\w){re.escape(name)}(?!\w)"
