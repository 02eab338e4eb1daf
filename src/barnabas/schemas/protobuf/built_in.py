"""Reads the built-in Protobuf files.

google/protobuf/*   protobuf
google/type/*       googleapis-common-protos
confluent/*         schema/confluent.json
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from functools import cache
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from google.protobuf.descriptor_pb2 import FileDescriptorProto

from barnabas.schemas.protobuf.names import is_built_in

_LITERAL: Final = re.compile(rb"""AddSerializedFile\(\s*b(["'])((?:\\.|[^\\])*?)\1""")
"""In Python 3.11.7 and some others, `ast.parse` can fail while another thread calls it too."""


def built_in(name: str) -> FileDescriptorProto | None:
    """The compiled file with this name. None if it is not built in, or its package is not installed."""
    data = _compiled(name) if is_built_in(name) else None
    if data is None:
        return None
    file = FileDescriptorProto.FromString(data)
    file.name = name
    return file


def _compiled(name: str) -> bytes | None:
    if name.startswith("confluent/"):
        return _of_confluent(name.replace("/types/", "/type/"))
    paths = [folder.parent / (name.removesuffix(".proto") + "_pb2.py") for folder in _folders("google")]
    return next((data for path in paths if path.is_file() and (data := _read(path)) is not None), None)


@cache
def _of_confluent(name: str) -> bytes:
    from google.protobuf.json_format import ParseDict  # noqa: PLC0415 - few schemas import these

    files = json.loads(Path(__file__).with_name("schema").joinpath("confluent.json").read_bytes())
    return ParseDict(files[name], FileDescriptorProto()).SerializeToString()


def _folders(package: str) -> Iterator[Path]:
    spec = find_spec(package)
    return map(Path, (spec and spec.submodule_search_locations) or ())


@cache
def _read(module: Path) -> bytes | None:
    """The file inside a generated module. An import would also add it to the program's own pool."""
    found = _LITERAL.search(module.read_bytes())
    return None if found is None else found[2].decode("unicode_escape").encode("latin-1")
