"""Corrects Protobuf files that Confluent's Java clients write or accept, but protoc refuses.

option map_entry = true;                    a map whose message is written out
[(confluent.field_meta) = ...]              a built-in name without the import of its file
package io.confluent.x; (confluent.y)       a full name that protoc looks for in `io.confluent`
import "a.proto"; import "a.proto";         the same import twice
option (a).tags = ["x", "y"];               a list as the value of an option
option features = {...};                    a file of an edition, written like proto2 and without its edition
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from google.protobuf.descriptor_pb2 import DescriptorProto

from barnabas.schemas.protobuf.built_in import built_in

_MAX_IMPORTS: Final = 100
_TOO_LONG: Final = 1000
"""No option has a name of this length. Repeating one for each item of a list would take all memory."""
_SKIPPED: Final = r"""//[^\n]*|/\*.*?(?:\*/|\Z)|"(?:[^"\\\n]|\\.)*+"?|'(?:[^'\\\n]|\\.)*+'?"""
"""Comments and strings."""
_ENTRY: Final = "barnabas_map_entry"
_IMPORT: Final = r"""\bimport\s*(?:(?:public|weak|option)\s*)?["']([^"'\n]*)["']\s*;"""
_SHADOWED: Final = re.compile(r'^(.+?):\d+:\d+: (?:Option )?"\(?([\w.]+)\)?\S*" is resolved to', re.MULTILINE)
_UNDEFINED: Final = re.compile(r'^(.+?):\d+:\d+: (?:Option )?"\(?\.?([\w.]+)\)?\S*" (?:is not d|unknown|seems)', re.M)
_FILES: Final = {
    "google.protobuf": "any api descriptor duration empty field_mask source_context struct timestamp type wrappers",
    "google.type": "calendar_period color date datetime dayofweek decimal expr fraction interval latlng money month"
    " phone_number postal_address quaternion timeofday",
    "confluent.type": "decimal variant",
    "confluent": "meta",
}
"""The files, by package, whose names Confluent's registry knows without an import."""


def imports(text: str) -> list[str]:
    return re.findall(_IMPORT, text)


def corrected(text: str) -> str:
    """Each `map_entry` becomes a reserved name, which `mark_entries` turns back. A repeated import is removed."""
    imported: set[str] = set()
    is_edition = False

    def correct(found: re.Match[str]) -> str:
        nonlocal is_edition
        is_edition |= found["edition"] is not None
        if found["entry"]:
            return f"reserved {_ENTRY};" if is_edition else f'reserved "{_ENTRY}";'
        if found["import"]:
            if found["import"] in imported:
                return ""
            imported.add(found["import"])
        return found[0]

    entry, edition = r"\boption\s+map_entry\s*=\s*true\s*;", r"""\bedition\s*=\s*(?=["']\d+["']\s*;)"""
    pattern = f"(?P<entry>{entry})|(?P<edition>{edition})|(?P<import>{_IMPORT})|{_SKIPPED}"
    return re.sub(pattern, correct, text, flags=re.DOTALL)


def mark_entries(messages: Iterable[DescriptorProto]) -> None:
    for message in messages:
        if _ENTRY in message.reserved_name:
            message.reserved_name.remove(_ENTRY)
            message.options.map_entry = True
        mark_entries(message.nested_type)


def mended(texts: Mapping[str, str], errors: str) -> dict[str, str]:
    """The texts with the corrections that these errors of protoc ask for."""
    found = dict(texts)
    shadowed = set(_SHADOWED.findall(errors))
    for file in {file for file, _ in shadowed} & found.keys():
        found[file] = _with_dots(found[file], {name for each, name in shadowed if each == file})
    needed = {(file, name) for file, name in _UNDEFINED.findall(errors) if name.startswith(tuple(_FILES))}
    for file, name in sorted(needed | shadowed)[:_MAX_IMPORTS]:
        if file in found and (defining := _file_of(name)) and defining not in imports(found[file]):
            found[file] += f'\nimport "{defining}";'
    for file in found:
        told = "".join(line for line in errors.splitlines() if line.startswith(f"{file}:"))
        if "Expected option value" in told:
            found[file] = _without_lists(found[file])
        elif "Features are only valid under editions" in told and "syntax" not in tokens_of(found[file]):
            found[file] = _as_edition(found[file])
    return found


def tokens_of(text: str) -> list[str]:
    """Comments count as spaces."""
    found: list[str] = re.findall(rf"{_SKIPPED}|\s+|[\w.]+|.", text, flags=re.DOTALL)
    return [" " + "\n" * each.count("\n") if each.startswith(("//", "/*")) else each for each in found]


def _without_lists(text: str) -> str:
    """`a = [1, 2]` becomes `a = 1, a = 2`."""
    found: list[str] = []
    start, last, tokens = 0, "", iter(tokens_of(text))
    for token in tokens:
        if token == "[" and last == "=" and len(name := "".join(found[start:])) < _TOO_LONG:
            between = "; option " if found[start - 1] == "option" else ", "
            token = (between + name).join(_items(tokens))
        found.append(token)
        start = len(found) if token in ("option", "[", ",") else start
        last = last if token.isspace() else token
    return "".join(found)


def _items(tokens: Iterator[str]) -> list[str]:
    """The items of the list that has just been opened."""
    items: list[list[str]] = [[]]
    depth = 0
    for token in tokens:
        depth += (token in ("[", "{")) - (token in ("]", "}"))
        if depth < 0:
            break
        if token == "," and not depth:
            items.append([])
        else:
            items[-1].append(token)
    return ["".join(each) for each in items]


def _as_edition(text: str) -> str:
    """Editions have no label `optional`, and no quotes around reserved names."""
    found, first = ['edition = "2023"; '], ""
    for token in tokens_of(text):
        is_label = not first and token == "optional"
        first = "" if token in (";", "{", "}") else first or token.strip()
        found.append("" if is_label else token.strip('"') if first == "reserved" else token)
    return "".join(found)


def _with_dots(text: str, names: set[str]) -> str:
    def correct(found: re.Match[str]) -> str:
        return f".{found[0]}" if found[0] in names else found[0]

    return re.sub(rf"{_SKIPPED}|package\s+[\w.]+|[\w.]+", correct, text, flags=re.DOTALL)


def _file_of(name: str) -> str | None:
    """The built-in file that defines this type or option."""
    package, _, own = name.rpartition(".")
    for stem in _FILES.get(package, "").split():
        file = built_in(f"{package.replace('.', '/')}/{stem}.proto")
        if file is not None and any(
            each.name == own for kind in (file.message_type, file.enum_type, file.extension) for each in kind
        ):
            return file.name
    return None
