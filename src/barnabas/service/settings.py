"""Declares and reads the settings of services and plugins, with the nodes' parser of values."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import MISSING, dataclass
from functools import cache
from math import isfinite
from pathlib import Path
from types import NoneType, UnionType
from typing import (
    Any,
    Final,
    Literal,
    Union,
    get_args,
    get_origin,
    get_type_hints,
)

from barnabas.metadata.setting_values import InvalidValue, Limits, parse_value
from barnabas.service.masking import MASK

Importance = Literal["high", "medium", "low"]
Kind = Literal["string", "int", "float", "boolean", "list", "path", "prefix"]

_KINDS: Final[Mapping[object, Kind]] = {
    str: "string",
    Literal: "string",
    int: "int",
    float: "float",
    bool: "boolean",
    list: "list",
    tuple: "list",
    Path: "path",
    dict: "prefix",
}


class SettingError(ValueError):
    """A setting is missing, unknown or has a wrong value."""

    def __init__(self, name: str, problem: str) -> None:
        super().__init__(name, problem)
        self.name = name
        self.problem = problem

    def __str__(self) -> str:
        return self.problem if self.name in self.problem else f"{self.name}: {self.problem}"


@dataclass(frozen=True, slots=True)
class Definition:
    """All that is known about one setting."""

    attribute: str
    name: str
    """The name in a configuration. That of a prefix ends with a dot."""
    kind: Kind
    default: Any
    doc: str = ""
    importance: Importance = "medium"
    group: str | None = None
    choices: tuple[str, ...] = ()
    minimum: float | None = None
    maximum: float | None = None
    secret: bool = False
    aliases: tuple[str, ...] = ()

    @property
    def required(self) -> bool:
        return self.default is MISSING

    @property
    def default_text(self) -> str | None:
        """The default as a configuration would spell it."""
        return None if self.required or self.default is None or self.kind == "prefix" else as_text(self.default)

    def covers(self, name: str) -> bool:
        return name.startswith(self.name) if self.kind == "prefix" else name == self.name or name in self.aliases

    def read(self, config: Mapping[str, str]) -> Any:
        """This setting's value in a configuration, or its default. Raises SettingError."""
        if self.kind == "prefix":
            return with_prefix(config, self.name)
        text = next((config[name] for name in (self.name, *self.aliases) if name in config), None)
        keeps_empty = self.kind in ("string", "list") and not self.choices and not self.required
        if text is None or not (keeps_empty or text.strip()):
            if self.required:
                raise SettingError(
                    self.name, f'Missing required configuration "{self.name}" which has no default value.'
                )
            return list(self.default) if isinstance(self.default, list) else self.default
        try:
            return self._checked(parse(self.kind, text))
        except ValueError as error:
            shown = MASK if self.secret else text
            raise SettingError(self.name, f"Invalid value {shown} for configuration {self.name}: {error}") from None

    def _checked(self, value: Any) -> Any:
        if self.choices:
            return [self._chosen(each) for each in value] if self.kind == "list" else self._chosen(value)
        if self.minimum is not None and value < self.minimum:
            raise ValueError(f"Value must be at least {self.minimum}")
        if self.maximum is not None and value > self.maximum:
            raise ValueError(f"Value must be no more than {self.maximum}")
        return value

    def _chosen(self, text: str) -> str:
        for choice in self.choices:
            if choice.lower() == text.lower():
                return choice
        raise ValueError(f"String must be one of: {', '.join(self.choices)}")


def setting(
    doc: str,
    *,
    default: Any = MISSING,
    name: str | None = None,
    importance: Importance | None = None,
    group: str | None = None,
    minimum: float | None = None,
    maximum: float | None = None,
    secret: bool = False,
    aliases: tuple[str, ...] = (),
) -> Any:
    """Declare a setting in a `Settings` class. Without a `default` it is required.

    Args:
        doc: what it does, for forms and for the REST API.
        name: its name in a configuration. By default that is the attribute's name, with dots for underscores.
        importance: by default "high" if it is required, else "medium".
        group: the heading under which a form shows it.
        minimum: the least value of a number.
        maximum: the greatest value of a number.
        secret: whether to mask the value in responses, traces and logs.
        aliases: other names that a configuration may use.
    """
    given = {"doc": doc, "name": name, "importance": importance, "group": group, "minimum": minimum}
    given |= {"maximum": maximum, "secret": secret}
    options = {key: value for key, value in given.items() if value is not None} | {"aliases": aliases}
    if isinstance(default, list | dict):
        return dataclasses.field(default_factory=default.copy, repr=not secret, metadata=options)
    return dataclasses.field(default=default, repr=not secret, metadata=options)


def with_prefix(config: Mapping[str, str], prefix: str) -> dict[str, str]:
    """The settings whose names begin with `prefix`, without it."""
    return {name.removeprefix(prefix): value for name, value in config.items() if name.startswith(prefix)}


def as_text(value: object) -> str:
    """A value as a configuration spells it."""
    if isinstance(value, list | tuple):
        return ",".join(map(as_text, value))
    return str(value).lower() if isinstance(value, bool) else str(value)


@cache
def definitions_of(settings: Any) -> tuple[Definition, ...]:
    hints = get_type_hints(settings)
    return tuple(_definition(field, hints[field.name]) for field in dataclasses.fields(settings))


def _definition(field: dataclasses.Field[Any], hint: Any) -> Definition:
    if get_origin(hint) in (Union, UnionType):
        hint = next(each for each in get_args(hint) if each is not NoneType)
    kind = _KINDS.get(get_origin(hint) or hint)
    if kind is None:
        raise TypeError(f"the setting {field.name} cannot have the type {hint}")
    item = get_args(hint)[0] if kind == "list" else hint
    default = field.default if field.default_factory is MISSING else field.default_factory()
    options: dict[str, Any] = {
        "name": field.name.replace("_", "."),
        "importance": "high" if default is MISSING else "medium",
        "choices": get_args(item) if get_origin(item) is Literal else (),
        **field.metadata,
    }
    if kind == "prefix":
        options["name"], default = options["name"].rstrip(".") + ".", {}
    return Definition(field.name, kind=kind, default=default, **options)


def parse(kind: Kind, text: str) -> Any:
    """Raises ValueError with Kafka's wording."""
    if kind == "string":
        return text.strip() or text  # a tab or a line break may be a separator
    if kind == "path":
        if "\0" in text:
            raise ValueError("A path cannot contain a null character")
        return Path(text.strip())
    try:
        value = parse_value({"float": "DOUBLE"}.get(kind, kind.upper()), text, Limits())
    except InvalidValue as error:
        try:  # stored configurations may have what only Python reads, such as 1_000
            value = {"int": int, "float": float}[kind](text)
        except (KeyError, ValueError):
            raise ValueError(error.reason) from None
    if isinstance(value, float) and not isfinite(value):
        raise ValueError("Not a number of type DOUBLE")
    return list(filter(None, value)) if isinstance(value, list) else value


def defaults_of(*classes: type) -> dict[str, str]:
    return {each.name: each.default_text or "" for settings in classes for each in declared_in(settings)}


def declared_in(settings: type) -> list[Definition]:
    """The fields of a dataclass that `setting` declares. A float is in seconds, and its setting in milliseconds."""
    hints = get_type_hints(settings)
    found = [_definition(field, hints[field.name]) for field in dataclasses.fields(settings) if field.metadata]
    return [dataclasses.replace(it, default=round(it.default * 1000)) if it.kind == "float" else it for it in found]


def read_section(settings: type, prefix: str, config: Mapping[str, str]) -> dict[str, Any]:
    """The arguments for a dataclass that declares all settings with this prefix. Raises ValueError."""
    declared = declared_in(settings)
    for name in config:
        if name.startswith(prefix) and not any(each.covers(name) for each in declared):
            known = ", ".join(f"{each.name}OPTION" if each.kind == "prefix" else each.name for each in declared)
            # Without its =, a URL becomes part of the name, and it may be a secret.
            raise ValueError(f"{name.partition('://')[0]} is not a setting; there are {known}")
    reader = Reader({**defaults_of(settings), **config})
    found = {it.attribute: it.read(config) if it.kind == "prefix" else reader.value(it) for it in declared}
    if reader.mistakes:
        raise ValueError("; ".join(reader.mistakes))
    return found


class Reader:
    """Reads values by name, and collects the mistakes."""

    def __init__(self, values: Mapping[str, str]) -> None:
        self._values: Final = values
        self.mistakes: Final[list[str]] = []

    def text(self, name: str) -> str:
        return self._values[name].strip()

    def texts(self, name: str) -> tuple[str, ...]:
        """A list with commas."""
        return tuple(parse("list", self.text(name)))

    def declared(self, settings: type) -> dict[str, Any]:
        """The arguments for the fields of a dataclass that `setting` declares."""
        return {each.attribute: self.value(each) for each in declared_in(settings)}

    def value(self, wanted: Definition) -> object:
        if wanted.default is None and not self.text(wanted.name):
            return None
        if wanted.kind in ("int", "float"):
            number = self.number(wanted.name, int(wanted.minimum or 0))
            return number if wanted.kind == "int" else number / 1000
        return {"string": self.text, "list": self.texts, "boolean": self.flag}[wanted.kind](wanted.name)

    def flag(self, name: str) -> bool:
        with suppress(ValueError):
            return bool(parse("boolean", self.text(name)))
        self.mistakes.append(f"{name}: {self.text(name)!r} is neither true nor false")
        return False

    def number(self, name: str, least: int = 1) -> int:
        with suppress(ValueError):
            if (number := int(parse("int", self.text(name)))) >= least:
                return min(number, 2**63 - 1)  # no limit or time that large is ever reached
        self.mistakes.append(f"{name}: {self.text(name)!r} is not an integer of at least {least}")
        return least
