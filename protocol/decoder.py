"""Compiles the decoder of a message at a version.

The function that it writes is `run(buf, p, end) -> (message, next offset)`, where `buf` is a memoryview of bytes. It
raises struct.error, IndexError or ValueError on malformed input, which `codec` turns into MalformedMessage. Slicing a
memoryview never fails, so slices are checked against `end` explicitly. All other reads fail by themselves.
"""

from __future__ import annotations

import struct

from barnabas.protocol.message import Message, Struct
from barnabas.protocol.source import (
    FIXED,
    SIZED,
    Compiled,
    Field,
    Run,
    Source,
    is_flexible,
    layout,
    struct_class,
)
from barnabas.protocol.types import MAX_STRING_BYTES, Buffer, decode_unsigned_varint


class Invalid(ValueError):
    """The error that the compiled code raises itself; `str()` of it is the reason."""


def compile_decoder(message: type[Message], version: int) -> Compiled:
    """The decoder of `message` at `version`. Raises LocalProtocolError if it has no such version."""
    return _Decoder(message, version).write().compile()


def skip_tags(buf: Buffer, p: int, end: int) -> int:
    """The offset after a section of tagged fields, none of which is known."""
    count, p = decode_unsigned_varint(buf, p)
    if count < 0:
        raise Invalid(f"{count} tagged fields")
    for _ in range(count):
        _, p = decode_unsigned_varint(buf, p)
        size, p = decode_unsigned_varint(buf, p)
        if not 0 <= size <= end - p:
            raise Invalid(f"tagged field of {size} bytes with {end - p} left")
        p += size
    return p


class _Decoder:
    def __init__(self, message: type[Message], version: int) -> None:
        self.message = message
        self.version = version
        self.flexible = is_flexible(message, version)
        names = {
            "uvarint": decode_unsigned_varint,
            "skip_tags": skip_tags,
            "Invalid": Invalid,
            "unpack_array": struct.unpack_from,
        }
        self.source = Source(f"decode {message.__qualname__} v{version}", "def run(buf, p, end):", message.NAME, names)
        self.run = Run(self.source, "unpack_from")

    def write(self) -> Source:
        source = self.source
        self.struct("m", self.message)
        source.add("return m, p")
        return source

    def flush(self) -> None:
        """Read the pending run."""
        if not self.run.formats:
            return
        name, size, targets, places = self.run.take()
        if name == "unpack_from_B":
            self.source.add(f"{targets[0]} = buf[p]", places)
        else:
            self.source.add(f"{', '.join(targets)}{',' if len(targets) == 1 else ''} = {name}(buf, p)", places)
        self.source.add(f"p += {size}")

    def struct(self, target: str, cls: type[Struct]) -> None:
        """Read a struct into `target`. The fields that the bytes do not carry keep their defaults."""
        source = self.source
        fields = layout(cls.FIELDS, self.version, self.flexible)
        arguments = []
        for field in fields.plain:
            var = source.fresh("v")
            arguments.append(f"{field.name}={var}")
            with source.at(f".{field.name}"):
                self.value(var, field)
        count = source.fresh("t")
        if self.flexible:
            self.run.add("B", count)
        self.flush()
        source.add(f"{target} = {source.constant('C', cls)}({', '.join(arguments)})")
        if self.flexible:
            self.tags(target, count, fields.tagged)

    def value(self, target: str, field: Field) -> None:
        """Read a field, or an element of an array, into `target`."""
        if field.type in FIXED:
            self.run.add(FIXED[field.type], target)
        elif field.type in SIZED:
            self.sized(target, field)
        elif field.element:
            self.array(target, field, field.element)
        elif field.nullable:
            self.nullable_struct(target, field)
        else:
            self.struct(target, struct_class(self.message, field.type))

    def nullable_struct(self, target: str, field: Field) -> None:
        """A byte before the struct marks null: a negative value, or a varint of 0 in a tagged field."""
        flag = self.source.fresh("f")
        if field.tag >= 0:
            self.flush()
            self.source.add(f"{flag}, p = uvarint(buf, p)")
            condition = f"if {flag} <= 0:"
        else:
            self.run.add("b", flag)
            self.flush()
            condition = f"if {flag} < 0:"
        with self.source.block(condition):
            self.source.add(f"{target} = None")
        with self.source.block("else:"):
            self.struct(target, struct_class(self.message, field.type))

    def length(self, field: Field, code: str) -> str:
        """Read a length. Returns the variable that holds it. For compact fields, its value is the length plus one."""
        var = self.source.fresh("n")
        if field.compact:
            self.run.add("B", var)
            self.flush()
            with self.source.block(f"if {var} > 127:"):
                self.source.add(f"{var}, p = uvarint(buf, p - 1)")
        else:
            self.run.add(code, var)
            self.flush()
        return var

    def null(self, target: str, field: Field, length: str) -> None:
        """The branch for a length that means null; an `else` must follow."""
        bound = 0 if field.compact else -1
        with self.source.block(f"if {length} <= {bound}:"):
            if field.nullable:
                self.source.add(f"{target} = None")
            else:
                self.source.add(f"raise Invalid(f'length {{{length} - {bound + 1}}} of a field that is never null')")

    def sized(self, target: str, field: Field) -> None:
        """A string, bytes or records: a length and that many bytes."""
        source = self.source
        length = self.length(field, "h" if field.type == "string" else "i")
        self.null(target, field, length)
        with source.block("else:"):
            source.add(f"q = p + {length}{' - 1' if field.compact else ''}")
            if field.type == "string" and field.compact:
                with source.block(f"if {length} > {MAX_STRING_BYTES + 1}:"):
                    source.add("raise Invalid(f'string of {q - p} bytes')")
            with source.block("if q > end:"):
                source.add("raise Invalid(f'{q - p} bytes announced, {end - p} left')")
            read = {"string": "buf[p:q].tobytes().decode()", "bytes": "buf[p:q].tobytes()", "records": "buf[p:q]"}
            source.add(f"{target} = {read[field.type]}")
            source.add("p = q")

    def array(self, target: str, field: Field, element: Field) -> None:
        source = self.source
        length = self.length(field, "i")
        self.null(target, field, length)
        with source.block("else:"):
            if field.compact:
                source.add(f"{length} -= 1")
            size = max(1, self.least_size(element))
            with source.block(f"if {length}{f' * {size}' if size > 1 else ''} > end - p:"):
                source.add(f"raise Invalid(f'{{{length}}} elements announced, {{end - p}} bytes left')")
            if element.type in FIXED and element.type != "uuid":
                source.add(f"{target} = list(unpack_array(f'>{{{length}}}{FIXED[element.type]}', buf, p))")
                source.add(f"p += {length}{f' * {size}' if size > 1 else ''}")
            else:
                self.elements(target, element, length)

    def elements(self, target: str, element: Field, length: str) -> None:
        """A loop over elements that are read one by one."""
        source = self.source
        items, index, item = source.fresh("a"), source.fresh("i"), source.fresh("e")
        source.add(f"{target} = {items} = []")
        source.add(f"{index} = 0")  # most arrays have one element, for which making a range costs the most
        with source.at(f"[{{{index}}}]"), source.block(f"while {index} < {length}:"):
            self.value(item, element)
            self.flush()
            source.add(f"{items}.append({item})")
            source.add(f"{index} += 1")

    def tags(self, var: str, count: str, tagged: list[Field]) -> None:
        """The tagged fields at the end of the flexible struct `var`. `count` holds their first byte."""
        source = self.source
        with source.block(f"if {count}:"):
            if not tagged:
                source.add("p = skip_tags(buf, p - 1, end)")
                return
            tag, size, stop = source.fresh("k"), source.fresh("z"), source.fresh("q")
            source.add(f"{count}, p = uvarint(buf, p - 1)")
            with source.block(f"if {count} < 0:"):
                source.add(f"raise Invalid(f'{{{count}}} tagged fields')")
            with source.block(f"for _ in range({count}):"):
                source.add(f"{tag}, p = uvarint(buf, p)")
                source.add(f"{size}, p = uvarint(buf, p)")
                source.add(f"{stop} = p + {size}")
                with source.block(f"if {size} < 0 or {stop} > end:"):
                    source.add(f"raise Invalid(f'tagged field of {{{size}}} bytes with {{end - p}} left')")
                branch = "if"
                for field in tagged:
                    with source.at(f".{field.name}"), source.block(f"{branch} {tag} == {field.tag}:"):
                        self.value(f"{var}.{field.name}", field)
                        self.flush()
                    branch = "elif"
                with source.block("else:"):
                    source.add(f"p = {stop}")
                with source.block(f"if p != {stop}:"):
                    source.add(f"raise Invalid(f'tagged field {{{tag}}} ends at {{p}}, not at {{{stop}}}')")

    def least_size(self, field: Field) -> int:
        """The fewest bytes that a value can take."""
        if field.type in FIXED:
            return struct.calcsize(">" + FIXED[field.type])
        if field.type in SIZED or field.element:
            return 1 if field.compact else 2 if field.type == "string" else 4
        if field.nullable:
            return 1
        fields = layout(struct_class(self.message, field.type).FIELDS, self.version, self.flexible)
        return sum(self.least_size(inner) for inner in fields.plain) + self.flexible
