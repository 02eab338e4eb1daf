"""Helps mkdocstrings, which reads the source with griffe and does not run it. `zensical.toml` names this file."""

from __future__ import annotations

import copy
import re
from collections.abc import Iterator
from typing import Any, Final

import griffe

_WRAPPERS: Final = ("_waits", "_looks", "blocking")
_SETTING: Final = re.compile(r"^([a-z_]+(?:,\s+[a-z_]+)*): ", re.MULTILINE)


class BlockingMethods(griffe.Extension):
    """Shows `commit = _waits(AsyncConsumer.commit)` as a plain method, with the trio method's signature and text."""

    def on_package(self, *, pkg: griffe.Module, **_: Any) -> None:
        for cls in _classes(pkg):
            for name, member in list(cls.members.items()):
                call = member.value if isinstance(member, griffe.Attribute) else None
                if isinstance(call, griffe.ExprCall) and str(call.function) in _WRAPPERS:
                    (target,) = call.arguments
                    assert isinstance(target, griffe.Expr)
                    wrapped = pkg.modules_collection[target.canonical_path]
                    method = copy.copy(wrapped.final_target if wrapped.is_alias else wrapped)
                    method.labels = method.labels - {"async"}
                    method.lineno, method.endlineno = member.lineno, member.endlineno
                    cls.set_member(name, method)


class ListsOfSettings(griffe.Extension):
    """Turns unindented lines such as `linger: seconds to wait` into a list, if a docstring has several of them."""

    def on_instance(self, *, obj: griffe.Object, **_: Any) -> None:
        if obj.docstring is not None and len(_SETTING.findall(obj.docstring.value)) > 1:
            text = _SETTING.sub(
                lambda line: re.sub(r"\w+", r"`\g<0>`", line[1]).join(("- ", ": ")), obj.docstring.value
            )
            obj.docstring.value = re.sub(r"\AArgs:\s*", "", text)


def _classes(module: griffe.Module) -> Iterator[griffe.Class]:
    for member in module.members.values():
        if isinstance(member, griffe.Module):
            yield from _classes(member)
        elif isinstance(member, griffe.Class):
            yield member
