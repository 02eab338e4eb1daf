"""Gives a node's process the compiled form of the data path. `docs/internals/compiled-form.md` explains it.

`@compiled` marks a function, a class, a method or a property. The build translates these definitions into one extension
module (`cygen/`). After `enable`, the decorator returns the extension's definition. In any other process it changes
nothing, so users' programs, tests and the simulation get plain Python.
"""

from __future__ import annotations

import os
import zlib
from importlib import import_module
from importlib.util import find_spec
from types import GenericAlias, GetSetDescriptorType, MemberDescriptorType
from typing import Any, Final, TypeAlias, TypeVar

T = TypeVar("T")

WideInt: TypeAlias = int
"""In compiled code an `int` has 64 bits, and more raise OverflowError. This one has no bound."""

_EXTENSION: Final = "barnabas._data_path"
_OF_THE_INTERPRETED_CLASS: Final = frozenset({"__dict__", "__weakref__", "__new__"})


class _Form:
    extension: Any = None
    why_not: str | None = "this is not a node's process"
    is_settled = False
    """Once a definition exists, all others must have its form."""


def wants_pure_python() -> bool:
    return os.environ.get("BARNABAS_PURE_PYTHON", "") not in ("", "0")


def obstacle() -> str | None:
    """Why a node would interpret its data path. None if it would not."""
    if wants_pure_python():
        return "BARNABAS_PURE_PYTHON is set"
    if find_spec(_EXTENSION) is None:
        return "it was installed without a C compiler or Python's headers, or the compiler failed"
    return next((f"barnabas/{path} has changed since it was compiled" for path in edited_sources()), None)


def edited_sources() -> list[str]:
    """The files that differ from those from which the extension was made."""
    sources = import_module(_EXTENSION).SOURCES if find_spec(_EXTENSION) else {}
    return [path for path, checksum in sources.items() if _checksum(path) != checksum]


def _checksum(path: str) -> int | None:
    try:
        with open(os.path.join(os.path.dirname(__file__), path), "rb") as file:
            return zlib.crc32(file.read())
    except FileNotFoundError:
        return None


def enable() -> None:
    """Use the compiled form in this process, if there is one. Call it before any marked module is imported."""
    if _Form.extension is None:
        _Form.why_not = "its modules were imported before the node started" if _Form.is_settled else obstacle()
        if _Form.why_not is None:
            _Form.extension = import_module(_EXTENSION)


def form() -> str:
    """Says how this process runs the data path."""
    return "compiled" if _Form.why_not is None else f"interpreted, because {_Form.why_not}"


def compiled(definition: T) -> T:
    _Form.is_settled, original = True, definition
    name: str = getattr(original, "__qualname__")  # noqa: B009 - T has no bound, so that checkers keep the signature
    if _Form.extension is None or "." in name:
        return definition
    # The first mark in a module that the extension has never read has no twin yet, and no compiled code needs one.
    twin: T = _Form.extension.DEFINITIONS.get((original.__module__, name), definition)
    if isinstance(original, type) and twin is not original:
        _complete(twin, original)
    return twin


def _complete(twin: Any, original: type) -> None:
    """The extension's class has the fields and the marked methods. It gets all other methods as they are."""
    twin.__module__, twin.__doc__ = original.__module__, original.__doc__
    for name, value in vars(original).items():
        if not (name in vars(twin) or name in _OF_THE_INTERPRETED_CLASS or isinstance(value, MemberDescriptorType)):
            setattr(twin, name, value)
    twin.__class_getitem__, twin.__copy__ = classmethod(GenericAlias), _copy


def _copy(original: Any) -> Any:
    """`copy.copy` does not see the fields of a C struct."""
    kind: Any = type(original)
    new = kind.__new__(kind)
    for cls in kind.__mro__[:-1]:
        for name, value in vars(cls).items():
            if isinstance(value, GetSetDescriptorType | MemberDescriptorType):
                setattr(new, name, getattr(original, name))
    return new
