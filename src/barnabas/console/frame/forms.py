"""The inputs of a form, and the values that a browser sent."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from datetime import tzinfo
from typing import Final, Literal, overload

from barnabas.console.frame.problems import Problem
from barnabas.console.frame.times import moment_of, zone_named
from barnabas.operations.errors import InvalidInput
from barnabas.operations.notation import parse_datetime


@dataclass(frozen=True, slots=True)
class Field:
    """One input. A `hidden` one keeps the value that the link to the form gave it. `checkboxes` is read with `all`.

    A `time` is a text that may be a time. It names the page's zone, and sends it along.
    """

    name: str
    label: str = ""
    kind: Literal["text", "time", "number", "select", "textarea", "checkbox", "checkboxes", "password", "hidden"] = (
        "text"
    )
    default: str = ""
    help: str = ""
    choices: Sequence[str | tuple[str, str]] = ()
    """Values, or values with their labels. For a text, they are suggestions."""
    required: bool = False
    placeholder: str = ""
    section: str = ""
    """For an action whose template groups its inputs."""

    @property
    def options(self) -> list[tuple[str, str]]:
        """The choices, each with its label."""
        return [(each, each) if isinstance(each, str) else each for each in self.choices]


class Form:
    """The values of a query or a posted form. A value that does not fit raises Problem."""

    def __init__(self, items: Iterable[tuple[str, str]] = ()) -> None:
        self.items: Final = tuple(items)
        self._last: Final = dict(self.items)

    def __contains__(self, name: str) -> bool:
        return name in self._last

    def raw(self, name: str, default: str = "") -> str:
        """The value as it was sent. Use it for the names of things, which may begin with a space."""
        return self._last.get(name, default)

    def text(self, name: str, default: str = "") -> str:
        """The value without blanks at its ends, or the default if nothing is left."""
        return self.raw(name).strip() or default

    def all(self, name: str) -> list[str]:
        """All values of this name."""
        return [value for key, value in self.items if key == name]

    def flag(self, name: str) -> bool:
        """Whether a checkbox is ticked."""
        return self.text(name).lower() not in ("", "0", "false", "off", "no")

    @overload
    def number(self, name: str, default: int, *, least: int = ..., most: int = ...) -> int: ...

    @overload
    def number(self, name: str, default: None = None, *, least: int = ..., most: int = ...) -> int | None: ...

    def number(
        self, name: str, default: int | None = None, *, least: int = -(2**63), most: int = 2**63 - 1
    ) -> int | None:
        """A whole number, or the default if the value is empty."""
        text = self.text(name)
        if not text:
            return default
        if not re.fullmatch(r"-?[0-9]{1,30}", text):
            raise Problem(f"{_called(name)} must be a whole number, not {text[:40]!r}.", field=name)
        if not least <= int(text) <= most:
            limit = f"at least {least:,}" if int(text) < least else f"at most {most:,}"
            raise Problem(f"{_called(name)} must be {limit}.", field=name)
        return int(text)

    def choice(self, name: str, choices: Collection[str], default: str | None = None) -> str:
        """One of the choices. An empty value gives the default, if there is one."""
        text = self.text(name)
        if not text and default is not None:
            return default
        if text not in choices:
            raise Problem(f"{_called(name)} must be one of {', '.join(choices)}.", field=name)
        return text

    @property
    def zone(self) -> tzinfo:
        """The zone in which these values were typed."""
        if (zone := zone_named(self.text("zone"))) is None:
            raise Problem(f"{self.text('zone')[:40]!r} is not a time zone, such as Europe/Oslo.")
        return zone

    def time(self, name: str) -> int:
        """Milliseconds since 1970."""
        try:
            return parse_datetime(self.text(name), "The value", self.zone)
        except InvalidInput as error:
            raise Problem(f"{error}.", field=name) from None

    def time_for_command(self, name: str) -> str:
        """The time with its offset, because commands read UTC."""
        try:
            return moment_of(self.time(name), self.zone).isoformat(timespec="milliseconds")
        except OverflowError:
            raise Problem("The time is too far in the future.", field=name) from None

    def pairs(self, name: str) -> dict[str, str]:
        """Lines of `name=value`."""
        pairs: dict[str, str] = {}
        for line in filter(str.strip, re.split(r"\r?\n", self.raw(name))):
            key, equals, value = (part.strip() for part in line.partition("="))
            if not equals or not key:
                raise Problem(f"{line.strip()[:80]!r} is not name=value.", field=name)
            if key in pairs:
                raise Problem(f"{key} is given twice.", field=name)
            pairs[key] = value
        return pairs


def _called(name: str) -> str:
    return re.sub("[_-]", " ", name).capitalize()
