"""Schemas of type PROTOBUF. protoc, the compiler of Protobuf itself, reads them."""

from __future__ import annotations

import base64
import binascii
import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path, PurePosixPath
from tempfile import TemporaryDirectory, TemporaryFile
from typing import IO, Final

import grpc_tools
from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet
from google.protobuf.message import DecodeError
from grpc_tools import protoc

from barnabas.registry.formats.protobuf_reading import Files, Reason, differences
from barnabas.registry.formats.protobuf_text import file_text
from barnabas.registry.long_work import LONG
from barnabas.registry.records import Schema

_ROOT: Final = "barnabas.registry.root.proto"
_MOST_ERRORS: Final = 20
_OWN_LOG: Final = re.compile(r"WARNING: All log messages before|[IWEF]\d{4} ")
"""Matches the log lines of protoc's own libraries."""
_WELL_KNOWN: Final = str(Path(grpc_tools.__file__).parent / "_proto")


class ProtobufSchema:
    """See `barnabas.registry.compatibility.Parsed`."""

    def __init__(self, schema: Schema, files: Files) -> None:
        self.schema: Final = schema
        self._files: Final = files

    @property
    def serialized(self) -> str:
        """The compiled file, as some clients want it."""
        return base64.b64encode(self._files.file.SerializeToString(deterministic=True)).decode()

    def cannot_read(self, written: ProtobufSchema, names: tuple[str, str]) -> list[str]:
        return [_told(reason, names) for reason in differences(self._files, written._files)]


def parse(schema: Schema, references: Mapping[str, str], normalize: bool) -> ProtobufSchema:
    """See `barnabas.registry.formats.library.Parse`."""
    is_long = len(schema.text) + sum(map(len, references.values())) >= LONG
    compile = partial(_compile, protoc=_protoc_apart if is_long else _protoc_here)
    texts = {name: _text(text) for name, text in references.items()}
    given = _text(schema.text)
    files = compile({**texts, _ROOT: given})
    canonical = file_text(files.file)
    # Keep the given text if the canonical one would lose something, such as options that other files define.
    text = canonical if _is_same(files.file, compile({**texts, _ROOT: canonical}).file) else given
    found = replace(schema, text=text)
    if normalize:
        used = sorted(set(schema.references), key=lambda each: (each.name, each.subject, each.version))
        found = replace(found, references=tuple(used))
    return ProtobufSchema(found, files)


def _is_same(one: FileDescriptorProto, other: FileDescriptorProto) -> bool:
    return one.SerializeToString(deterministic=True) == other.SerializeToString(deterministic=True)


def _text(given: str) -> str:
    """The text of a schema. Clients may also send the compiled file in base64."""
    given = given.removeprefix("\ufeff")
    try:
        return file_text(FileDescriptorProto.FromString(base64.b64decode(given, validate=True)))
    except (binascii.Error, DecodeError, ValueError):
        return given


def _compile(texts: Mapping[str, str], protoc: Callable[[list[str], IO[bytes]], int]) -> Files:
    """Raises ValueError with the line and the reason if the last text is invalid."""
    with TemporaryDirectory(prefix="barnabas-") as directory, TemporaryFile() as errors:
        for name, text in texts.items():
            path = PurePosixPath(name)
            if path.is_absolute() or ".." in path.parts or not path.name or "\0" in name:
                raise ValueError(f"{name!r} is not a valid name for an imported file")
            file = Path(directory, path)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text, encoding="utf-8")
        found = Path(directory, "barnabas.registry.found")
        folders = [f"-I{directory}", f"-I{_WELL_KNOWN}"]
        if protoc([*folders, f"--descriptor_set_out={found}", "--include_imports", _ROOT], errors):
            errors.seek(0)
            told = errors.read().decode("utf-8", "replace").replace(f"{directory}/", "").replace(f"{_ROOT}:", "line ")
            lines = [line for line in told.splitlines() if not _OWN_LOG.match(line)]
            raise ValueError("; ".join([*lines[:_MOST_ERRORS], *(["..."] if len(lines) > _MOST_ERRORS else [])]))
        *imported, root = FileDescriptorSet.FromString(found.read_bytes()).file
    return Files(root, imported)


def _protoc_here(arguments: list[str], errors: IO[bytes]) -> int:
    with _errors_go_to(errors):
        return int(protoc.main(["protoc", *arguments]))


def _protoc_apart(arguments: list[str], errors: IO[bytes]) -> int:
    """Run protoc in a separate process. In ours it would block all other threads, and our log would go to `errors`."""
    command = [sys.executable, "-P", "-m", "grpc_tools.protoc", *arguments]
    return subprocess.run(command, stdin=subprocess.DEVNULL, stderr=errors, check=False).returncode


@contextmanager
def _errors_go_to(file: IO[bytes]) -> Iterator[None]:
    """protoc writes its errors to descriptor 2, so redirect that to this file for the milliseconds that it runs."""
    sys.stderr.flush()
    kept = os.dup(2)
    os.dup2(file.fileno(), 2)
    try:
        yield
    finally:
        os.dup2(kept, 2)
        os.close(kept)


def _told(reason: Reason, names: tuple[str, str]) -> str:
    new, old = names
    what = reason.kind.lower().replace("_", " ").replace("oneof", "ONEOF")
    place = "/".join(reason.path)
    text = f"{what} at path '#/{place}': the {new} schema does not match the {old} schema"
    return f'{{errorType:"{reason.kind}", description:"{text}"}}'
