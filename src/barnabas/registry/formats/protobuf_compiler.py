"""Runs protoc, the compiler of Protobuf itself, with the built-in files and with corrections for Java's clients."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path, PurePosixPath
from tempfile import TemporaryDirectory, TemporaryFile
from typing import IO, Final, NamedTuple

import grpc_tools
from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet
from grpc_tools import protoc

from barnabas.registry.formats.protobuf_dialect import corrected, imports, mark_entries, mended
from barnabas.registry.formats.protobuf_options import Options
from barnabas.registry.formats.protobuf_text import Layout, file_text
from barnabas.registry.formats.protobuf_undefined import Undefined, missing_files, without_undefined
from barnabas.registry.long_work import LONG
from barnabas.schemas.protobuf.built_in import built_in

ROOT: Final = "barnabas.registry.root.proto"
_MAX_ERRORS: Final = 20
_MAX_ATTEMPTS: Final = 24
_OWN_LOG: Final = re.compile(r"WARNING: All log messages before|[IWEF]\d{4} |.*: warning: ")
"""Matches the log lines of protoc's own libraries, and its warnings."""
_WELL_KNOWN: Final = Path(grpc_tools.__file__).parent / "_proto"


class Compiled(NamedTuple):
    """What protoc made of a file."""

    files: list[FileDescriptorProto]
    """The file, after all that it imports."""
    undefined: list[Undefined]
    """The options and imports of the file that had to be left out."""


def compile_file(text: str, references: Mapping[str, str]) -> Compiled:
    """Compile a file. Raises ValueError with the line and the reason."""
    run = _protoc_apart if len(text) + sum(map(len, references.values())) >= LONG else _protoc_here
    texts = {name: corrected(each) for name, each in {**references, ROOT: text}.items()}
    undefined: list[Undefined] = []
    missing: list[str] = []
    told = ""
    for _ in range(_MAX_ATTEMPTS):
        with TemporaryDirectory(prefix="barnabas-") as directory, TemporaryFile() as errors:
            _write(directory, _built_in_texts(texts) | texts)
            found = Path(directory, "barnabas.registry.found")
            flags = [f"-I{directory}", f"-I{_WELL_KNOWN}", "--include_imports", "--retain_options"]
            if not run([*flags, f"--descriptor_set_out={found}", ROOT], errors):
                files = list(FileDescriptorSet.FromString(found.read_bytes()).file)
                for file in files:
                    mark_entries(file.message_type)
                return Compiled(files, sorted(undefined, key=lambda each: (each.place, each.name)))
            errors.seek(0)
            told = errors.read().decode("utf-8", "replace").replace(f"{directory}/", "")
        before, texts = texts, mended(texts, told)
        if texts == before:
            rests = without_undefined(texts, told)
            texts = {name: rest for name, (rest, _) in rests.items()}
            undefined += rests[ROOT][1]
            missing += missing_files(told)
        if texts == before:
            break
    lines = [f"{name}: File not found" for name in dict.fromkeys(missing)]
    lines += [line for line in told.replace(f"{ROOT}:", "line ").splitlines() if not _OWN_LOG.match(line)]
    raise ValueError("; ".join([*lines[:_MAX_ERRORS], *(["..."] if len(lines) > _MAX_ERRORS else [])]))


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
    names = {name for text in texts.values() for name in imports(text)} - texts.keys()
    files = [built_in(name) for name in sorted(names) if not name.startswith("google/protobuf/")]
    return {file.name: file_text(file, Options(), Layout()) for file in files if file is not None}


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
