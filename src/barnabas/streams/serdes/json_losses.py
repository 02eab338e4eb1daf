"""Finds what a value has lost on its way through JSON. Each function raises Misfit, with the field's path."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from math import isfinite
from typing import Any, Final

from barnabas.client.schemas.typed.classes import MISSING, state_of
from barnabas.client.schemas.typed.misfit import Misfit

_COLLECTIONS: Final = frozenset({dict, list, tuple})


def check_finite(plain: Any) -> None:
    """`plain` is made of builtin types."""
    if type(plain) in _COLLECTIONS:
        for name, part in plain.items() if type(plain) is dict else enumerate(plain):
            if type(part) in _COLLECTIONS or (type(part) is float and not isfinite(part)):
                try:
                    check_finite(part)
                except Misfit as error:
                    raise error.inside(str(name)) from None
    elif type(plain) is float and not isfinite(plain):
        raise Misfit(f"JSON cannot hold {plain}: use None, or another format")


def check_kept(sent: Any, arrived: Any, to_json: Callable[[Any], bytes]) -> None:
    """A part may take the class that was declared for it, as when a tuple becomes a list or a dict an object."""
    if sent == arrived:
        return
    before, after = _parts(sent), _parts(arrived)
    if before is None or after is None:
        if arrived is MISSING or (type(sent) is type(arrived) and to_json(sent) != to_json(arrived)):
            raise Misfit("it would be read back changed: declare its type, and convert nothing in __post_init__")
    elif _form(sent) == _form(arrived):
        for name, part in before.items():
            try:
                check_kept(part, after.get(name, MISSING), to_json)
            except Misfit as error:
                raise error.inside(str(name)) from None
        if type(sent) is type(arrived) and len(after) > len(before):
            raise Misfit("it would be read back with more items: convert nothing in __post_init__")


def _form(value: Any) -> tuple[bool, bool]:
    return isinstance(value, Mapping), isinstance(value, list | tuple)


def _parts(value: Any) -> Mapping[Any, Any] | None:
    if isinstance(value, list | tuple):
        return dict(enumerate(value))
    return value if isinstance(value, Mapping) else state_of(value)
