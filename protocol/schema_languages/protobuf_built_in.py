"""Reads the built-in Protobuf files from the packages of their makers.

google/protobuf/*   protobuf
google/type/*       googleapis-common-protos
confluent/*         confluent-kafka
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from functools import cache
from importlib.util import find_spec
from pathlib import Path

from google.protobuf.descriptor_pb2 import FileDescriptorProto

from barnabas.protocol.schema_languages.protobuf_names import is_built_in


def built_in(name: str) -> FileDescriptorProto | None:
    """The compiled file with this name. None if it is not built in, or its package is not installed."""
    data = _compiled(name) if is_built_in(name) else None
    if data is None:
        return None
    file = FileDescriptorProto.FromString(data)
    file.name = name
    return file


def _compiled(name: str) -> bytes | None:
    module = name.removesuffix(".proto") + "_pb2.py"
    if name.startswith("google/"):
        paths = [folder.parent / module for folder in _folders("google")]
    else:  # the name of one folder differs between releases
        modules = [module.replace("/types/", "/type/"), module.replace("/type/", "/types/")]
        paths = [folder / "schema_registry" / each for folder in _folders("confluent_kafka") for each in modules]
    return next((data for path in paths if path.is_file() and (data := _read(path)) is not None), None)


def _folders(package: str) -> Iterator[Path]:
    spec = find_spec(package)
    return map(Path, (spec and spec.submodule_search_locations) or ())


@cache
def _read(module: Path) -> bytes | None:
    """The file inside a generated module. Importing Confluent's would load its whole client, and need its extras."""
    for node in ast.walk(ast.parse(module.read_bytes())):
        match node:
            case ast.Call(func=ast.Attribute(attr="AddSerializedFile"), args=[ast.Constant(value=bytes(data))]):
                return data
    return None
