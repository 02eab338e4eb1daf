"""Writes a Protobuf file as `.proto` text, laid out as Confluent's registry stores it.

Clients may send the compiled form of a file instead of its text. Both forms are converted to this text, so that they
get the same id.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from google.protobuf.descriptor_pb2 import (
    DescriptorProto,
    EnumDescriptorProto,
    FieldDescriptorProto,
    FileDescriptorProto,
    ServiceDescriptorProto,
)

_LABELS: Final = {
    FieldDescriptorProto.LABEL_REQUIRED: "required ",
    FieldDescriptorProto.LABEL_REPEATED: "repeated ",
}
_LAST_TAG: Final = 1 << 29
_LAST_VALUE: Final = (1 << 31) - 1


def file_text(file: FileDescriptorProto) -> str:
    """The text of a file."""
    syntax = file.syntax or "proto2"
    lines = [f'edition = "{file.edition}";' if file.HasField("edition") else f'syntax = "{syntax}";']
    if file.package:
        lines.append(f"package {file.package};")
    if file.dependency:
        public, weak = set(file.public_dependency), set(file.weak_dependency)
        words = ["public " if n in public else "weak " if n in weak else "" for n in range(len(file.dependency))]
        lines += ["", *(f'import {word}"{name}";' for word, name in zip(words, file.dependency, strict=True))]
    if options := _options(file):
        lines += ["", *(f"option {option};" for option in options)]
    writer = _Writer(syntax)
    types: list[Iterable[str]] = [writer.message(each, f".{file.package}".rstrip(".")) for each in file.message_type]
    types += [_enum(each) for each in file.enum_type]
    types += [_service(each) for each in file.service]
    for each in types:
        lines += ["", *each]
    return "\n".join(lines) + "\n"


class _Writer:
    def __init__(self, syntax: str) -> None:
        self._syntax = syntax

    def message(self, message: DescriptorProto, scope: str) -> Iterator[str]:
        name = f"{scope}.{message.name}"
        yield f"message {message.name} {{"
        yield from (f"  option {option};" for option in _options(message))
        yield from _reserved(message.reserved_range, message.reserved_name, _LAST_TAG, 1)
        entries = {f"{name}.{each.name}": each for each in message.nested_type if each.options.map_entry}
        written: set[int] = set()
        for field in message.field:
            if not field.HasField("oneof_index") or field.proto3_optional:
                yield f"  {self._field(field, entries)}"
            elif field.oneof_index not in written:
                written.add(field.oneof_index)
                members = [each for each in message.field if _is_member(each, field.oneof_index)]
                yield ""
                yield f"  oneof {message.oneof_decl[field.oneof_index].name} {{"
                yield from (f"    {self._field(each, entries, in_oneof=True)}" for each in members)
                yield "  }"
        yield from (
            f"  extensions {_range(each.start, each.end - 1, _LAST_TAG - 1)};" for each in message.extension_range
        )
        nested: list[Iterable[str]] = [self.message(m, name) for m in message.nested_type if not m.options.map_entry]
        for lines in nested + [_enum(each) for each in message.enum_type]:
            yield ""
            yield from (f"  {line}" if line else "" for line in lines)
        yield "}"

    def _field(
        self, field: FieldDescriptorProto, entries: dict[str, DescriptorProto], *, in_oneof: bool = False
    ) -> str:
        entry = entries.get(field.type_name)
        if entry is not None:
            kind = f"map<{', '.join(_type(each) for each in entry.field)}>"
        else:
            label = _LABELS.get(field.label, "")
            is_optional = field.proto3_optional or (self._syntax == "proto2" and not label and not in_oneof)
            kind = f"{'optional ' if is_optional else label}{_type(field)}"
        options = _options(field)
        if field.HasField("default_value"):
            is_text = field.type in (FieldDescriptorProto.TYPE_STRING, FieldDescriptorProto.TYPE_BYTES)
            value = field.default_value
            options.insert(0, f"default = {json.dumps(value, ensure_ascii=False) if is_text else value}")
        if field.json_name and field.json_name != _json_name(field.name):
            options.append(f"json_name = {json.dumps(field.json_name, ensure_ascii=False)}")
        return f"{kind} {field.name} = {field.number}{_bracketed(options)};"


def _is_member(field: FieldDescriptorProto, oneof: int) -> bool:
    return field.HasField("oneof_index") and field.oneof_index == oneof and not field.proto3_optional


def _enum(enum: EnumDescriptorProto) -> Iterator[str]:
    yield f"enum {enum.name} {{"
    yield from (f"  option {option};" for option in _options(enum))
    yield from _reserved(enum.reserved_range, enum.reserved_name, _LAST_VALUE, 0)
    for value in enum.value:
        yield f"  {value.name} = {value.number}{_bracketed(_options(value))};"
    yield "}"


def _service(service: ServiceDescriptorProto) -> Iterator[str]:
    yield f"service {service.name} {{"
    for method in service.method:
        sent = f"{'stream ' if method.client_streaming else ''}{method.input_type}"
        returned = f"{'stream ' if method.server_streaming else ''}{method.output_type}"
        yield f"  rpc {method.name} ({sent}) returns ({returned});"
    yield "}"


def _reserved(ranges: Sequence[Any], names: Sequence[str], last: int, beyond: int) -> Iterator[str]:
    """`beyond`: how far the end of a range is past its last number."""
    yield from (f"  reserved {_range(each.start, each.end - beyond, last - beyond)};" for each in ranges)
    if names:
        yield f"  reserved {', '.join(json.dumps(name) for name in names)};"


def _range(first: int, last: int, most: int) -> str:
    return str(first) if first == last else f"{first} to {'max' if last == most else last}"


def _type(field: FieldDescriptorProto) -> str:
    return field.type_name or FieldDescriptorProto.Type.Name(field.type).removeprefix("TYPE_").lower()


def _options(owner: Any) -> list[str]:
    """The standard options. Those of other packages cannot be written without their definitions."""
    found = []
    for option, value in owner.options.ListFields():
        if option.is_extension or option.message_type is not None or option.name == "map_entry":
            continue
        if option.enum_type is not None:
            shown = option.enum_type.values_by_number[value].name
        else:
            shown = json.dumps(value, ensure_ascii=False)
        found.append(f"{option.name} = {shown}")
    return found


def _bracketed(options: Sequence[str]) -> str:
    return f" [{', '.join(options)}]" if options else ""


def _json_name(name: str) -> str:
    first, *rest = name.split("_")
    return first + "".join(part[:1].upper() + part[1:] for part in rest)
