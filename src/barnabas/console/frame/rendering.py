"""The templates, and how they write numbers and times. Everything is escaped, and an unknown name is an error."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextvars import ContextVar
from datetime import UTC
from functools import wraps
from pathlib import Path
from typing import Any, Final

from jinja2 import Environment, FileSystemLoader, StrictUndefined
from markupsafe import Markup

import barnabas
from barnabas.console.frame.forms import Field
from barnabas.console.frame.names import segment, visible
from barnabas.console.frame.times import exact_text, moment_of
from barnabas.operations.wording import bytes_text

FILES: Final = Path(__file__).parents[1]
DASH: Final = "–"
_VISIT: Final[ContextVar[Any]] = ContextVar("visit")
_UNITS: Final = (("d", 86400), ("h", 3600), ("min", 60), ("s", 1))


class _CurrentVisit:
    """Lets macros use `visit`. Importing them with the context would compile their module anew for each page."""

    def __getattr__(self, name: str) -> Any:
        if name.startswith("jinja_"):
            raise AttributeError(name)
        return getattr(_VISIT.get(), name)


class Renderer:
    """Compiles each template on first use."""

    def __init__(self) -> None:
        self._environment: Final = Environment(
            loader=FileSystemLoader(FILES / "templates"),
            autoescape=True,
            undefined=StrictUndefined,
            trim_blocks=True,
            lstrip_blocks=True,
            auto_reload=False,
        )
        self._environment.filters.update(FILTERS)
        names: dict[str, Any] = self._environment.globals
        names.update(visit=_CurrentVisit(), Field=Field, version=barnabas.__version__)
        names["ui"] = self._environment.get_template("frame/ui.html").module

    def render(self, template: str, visit: object, context: Mapping[str, Any]) -> str:
        before = _VISIT.set(visit)
        try:
            return self._environment.get_template(template).render(context, visit=visit)
        finally:
            _VISIT.reset(before)


def number_text(value: float) -> str:
    """`1,234`; a fraction keeps the digits that matter."""
    if isinstance(value, int) or abs(value) >= 100:
        return f"{value:,.0f}"
    return f"{value:.{1 if abs(value) >= 1 else 2}f}".rstrip("0").rstrip(".")


def seconds_text(seconds: float) -> str:
    """`250 ms`, `42 s`, `3 min 5 s`, `2 d 4 h`."""
    if seconds < 0:
        return f"-{seconds_text(-seconds)}"
    if seconds == float("inf"):
        return "never"
    if 0 < seconds < 0.9995:
        return f"{seconds * 1000:.0f} ms"
    rest = round(seconds)
    parts: list[str] = []
    for unit, size in _UNITS:
        count, rest = divmod(rest, size)
        if count or parts:
            parts.append(f"{count:,} {unit}" if count else "")
    return " ".join(filter(None, parts[:2])) or "0 s"


def time_text(ms: float) -> str:
    """A time in the visit's zone. A record may have any number as its time. A float is a clock's, without ms."""
    try:
        text, in_utc = exact_text(ms, _VISIT.get().zone), moment_of(ms, UTC).isoformat(timespec="milliseconds")
    except OverflowError:
        return str(ms)
    if ms < 0:
        return DASH
    markup = Markup('<time datetime="{0}" title="{0}">{1}<span>{2}</span></time>')
    return markup.format(in_utc.replace("+00:00", "Z"), text[:19], text[19 if isinstance(ms, int) else 23 :])


def _or_dash(write: Callable[..., str]) -> Callable[..., str]:
    @wraps(write)
    def written(value: object, *arguments: object) -> str:
        return DASH if value is None else write(value, *arguments)

    return written


FILTERS: Final[Mapping[str, Callable[..., str]]] = {
    "bytes": _or_dash(bytes_text),
    "number": _or_dash(number_text),
    "rate": _or_dash(lambda value: f"{number_text(value)}/s"),
    "seconds": _or_dash(seconds_text),
    "ms": _or_dash(lambda ms: seconds_text(ms / 1000)),
    "time": _or_dash(time_text),
    "percent": _or_dash(lambda fraction: f"{fraction:.0%}"),
    "counted": _or_dash(lambda count, noun, many="": f"{count:,} {noun if count == 1 else many or noun + 's'}"),
    "visible": _or_dash(visible),
    "segment": segment,
}
