"""Runs protoc, the compiler of Protobuf itself, and makes it accept what Confluent's Java clients write.

Those clients use a more lenient parser. protoc would refuse these, so it gets a corrected copy:

    option map_entry = true;                    a map whose message is written out
    [(confluent.field_meta) = ...]              a built-in name without the import of its file
    package io.confluent.x; (confluent.y)       a full name that protoc looks for in `io.confluent`
    import "a.proto"; import "a.proto";         the same import twice
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path, PurePosixPath
from tempfile import TemporaryDirectory, TemporaryFile
from typing import IO, Final

import grpc_tools
from google.protobuf.descriptor_pb2 import DescriptorProto, FileDescriptorProto, FileDescriptorSet
from grpc_tools import protoc

from barnabas.protocol.schema_languages.protobuf_built_in import built_in
from barnabas.registry.formats.protobuf_options import Options
from barnabas.registry.formats.protobuf_text import Layout, file_text
from barnabas.registry.long_work import LONG

ROOT: Final = "barnabas.registry.root.proto"
_MOST_ERRORS: Final = 20
_MOST_ATTEMPTS: Final = 8
_OWN_LOG: Final = re.compile(r"WARNING: All log messages before|[IWEF]\d{4} |.*: warning: ")
"""Matches the log lines of protoc's own libraries, and its warnings."""
_WELL_KNOWN: Final = Path(grpc_tools.__file__).parent / "_proto"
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


def compile_file(text: str, references: Mapping[str, str]) -> list[FileDescriptorProto]:
    """The compiled file, after all that it imports. Raises ValueError with the line and the reason."""
    run = _protoc_apart if len(text) + sum(map(len, references.values())) >= LONG else _protoc_here
    texts = {name: _corrected(each) for name, each in {**references, ROOT: text}.items()}
    for _ in range(_MOST_ATTEMPTS):
        with TemporaryDirectory(prefix="barnabas-") as directory, TemporaryFile() as errors:
            _write(directory, _built_in_texts(texts) | texts)
            found = Path(directory, "barnabas.registry.found")
            flags = [f"-I{directory}", f"-I{_WELL_KNOWN}", "--include_imports", "--retain_options"]
            if not run([*flags, f"--descriptor_set_out={found}", ROOT], errors):
                files = list(FileDescriptorSet.FromString(found.read_bytes()).file)
                for file in files:
                    _mark_entries(file.message_type)
                return files
            errors.seek(0)
            told = errors.read().decode("utf-8", "replace").replace(f"{directory}/", "")
        before, texts = texts, _mended(texts, told)
        if texts == before:
            break
    lines = [line for line in told.replace(f"{ROOT}:", "line ").splitlines() if not _OWN_LOG.match(line)]
    raise ValueError("; ".join([*lines[:_MOST_ERRORS], *(["..."] if len(lines) > _MOST_ERRORS else [])]))


def _write(directory: str, texts: Mapping[str, str]) -> None:
    for name, text in texts.items():
        path = PurePosixPath(name)
        if path.is_absolute() or ".." in path.parts or not path.name or "\0" in name:
            raise ValueError(f"{name!r} is not a valid name for an imported file")
        file = Path(directory, path)
        try:
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text, encoding="utf-8")
        except (FileExistsError, IsADirectoryError, NotADirectoryError):
            raise ValueError(f"{name!r} and another imported file use one name for a file and a folder") from None


def _built_in_texts(texts: Mapping[str, str]) -> dict[str, str]:
    """The imported files that are built in, but do not come with protoc."""
    names = {name for text in texts.values() for name in re.findall(_IMPORT, text)} - texts.keys()
    files = [built_in(name) for name in sorted(names) if not name.startswith("google/protobuf/")]
    return {file.name: file_text(file, Options(), Layout()) for file in files if file is not None}


def _corrected(text: str) -> str:
    """Each `map_entry` becomes a reserved name, which `_mark_entries` turns back. A repeated import is removed."""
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


def _mark_entries(messages: Iterable[DescriptorProto]) -> None:
    for message in messages:
        if _ENTRY in message.reserved_name:
            message.reserved_name.remove(_ENTRY)
            message.options.map_entry = True
        _mark_entries(message.nested_type)


def _mended(texts: Mapping[str, str], errors: str) -> dict[str, str]:
    """The texts with the dots and imports that these errors of protoc ask for."""
    found = dict(texts)
    shadowed = set(_SHADOWED.findall(errors))
    for file in {file for file, _ in shadowed} & found.keys():
        found[file] = _with_dots(found[file], {name for each, name in shadowed if each == file})
    needed = {(file, name) for file, name in _UNDEFINED.findall(errors) if name.startswith(tuple(_FILES))}
    for file, name in sorted(needed | shadowed)[:_MOST_ERRORS]:
        if file in found and (defining := _file_of(name)) and defining not in re.findall(_IMPORT, found[file]):
            found[file] += f'\nimport "{defining}";'
    return found


def _with_dots(text: str, names: set[str]) -> str:
    def correct(found: re.Match[str]) -> str:
        return f".{found[0]}" if found[0] in names else found[0]

    return re.sub(rf"{_SKIPPED}|package\s+[\w.]+|[\w.]+", correct, text, flags=re.DOTALL)


def _file_of(name: str) -> str | None:
    """The built-in file that defines this type or option."""
    package, _, own = name.rpartition(".")
    for stem in _FILES.get(package, "").split():
        file = built_in(f"{package.replace('.', '/')}/{stem}.proto")
        if file is not None and own in [each.name for each in (*file.message_type, *file.enum_type, *file.extension)]:
            return file.name
    return None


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
