"""The settings of a plugin, declared once.

Parsing, validation, masking, the guard on file paths, the console's forms and the reference all come from one class:

```python
class TailSettings(Settings):
    file: Path = setting("The file to read.")
    batch_size: int = setting("The most lines of one poll.", default=2000, minimum=1)
```
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import MISSING, dataclass
from difflib import get_close_matches
from functools import cache
from math import isfinite
from pathlib import Path
from types import NoneType, UnionType
from typing import (
    Any,
    ClassVar,
    Final,
    Generic,
    Literal,
    Self,
    TypeVar,
    Union,
    dataclass_transform,
    get_args,
    get_origin,
    get_type_hints,
)

from barnabas.connect.api.errors import SettingError
from barnabas.service.masking import MASK as MASK

Importance = Literal["high", "medium", "low"]
Kind = Literal["string", "int", "float", "boolean", "list", "path", "prefix"]

_KINDS: Final[Mapping[object, Kind]] = {
    str: "string",
    Literal: "string",
    int: "int",
    float: "float",
    bool: "boolean",
    list: "list",
    Path: "path",
    dict: "prefix",
}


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
            return self._checked(_PARSERS[self.kind](text))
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
        secret: whether to mask the value in answers, traces and logs.
        aliases: other names that a configuration may use.
    """
    given = {"doc": doc, "name": name, "importance": importance, "group": group, "minimum": minimum}
    given |= {"maximum": maximum, "secret": secret}
    options = {key: value for key, value in given.items() if value is not None} | {"aliases": aliases}
    if isinstance(default, list | dict):
        return dataclasses.field(default_factory=default.copy, repr=not secret, metadata=options)
    return dataclasses.field(default=default, repr=not secret, metadata=options)


@dataclass_transform(kw_only_default=True, frozen_default=True, field_specifiers=(setting,))
class Settings:
    """The base of a plugin's settings. Each subclass becomes a frozen dataclass with keyword arguments.

    An attribute is a `str`, `int`, `float`, `bool`, `list[str]`, `Literal[...]`, `list[Literal[...]]` or `Path`, and
    may allow `None`. A `dict[str, str]` gathers all settings that begin with its name and a dot. The worker refuses a
    `Path` outside the folders that its own file allows.
    """

    without_effect: ClassVar[Mapping[str, tuple[str, ...]]] = {}
    """Names that existing configurations carry, and that ask for nothing. A name that ends with a dot is a prefix.

    Each has the values that are accepted, or none if all are. The worker's log names them once.
    """

    def __init_subclass__(cls) -> None:
        dataclass(cls, frozen=True, kw_only=True)

    def check(self) -> None:
        """Raise SettingError if the values do not fit together."""

    def paths(self) -> Iterator[tuple[str, Path]]:
        """Each file or folder that the plugin will touch, with the setting that names it.

        These are the `Path` settings. Extend the method if a path hides in another setting, such as a URL.
        """
        for definition in self.definitions():
            if definition.kind == "path" and (path := getattr(self, definition.attribute)) is not None:
                yield definition.name, path

    def whole_folders(self) -> Iterator[tuple[str, Path]]:
        """Like `paths`, for folders in which the plugin may touch any name. The worker must allow all of each."""
        yield from ()

    def borrowed_logins(self) -> Iterator[str]:
        """Each setting that is empty, so that the plugin would use the worker's own login to a cloud.

        The worker refuses that, unless its own file lends the login.
        """
        return iter(())

    @classmethod
    def definitions(cls) -> tuple[Definition, ...]:
        """The settings, in the order of the class."""
        return _definitions(cls)  # type: ignore[arg-type]  # mypy takes the class for one that has no hash

    @classmethod
    def parse(cls, config: Mapping[str, str]) -> Self:
        """The settings of a configuration. Raises SettingError, also for a name that the class does not have."""
        settings, problems = cls.examine(config)
        if settings is None:
            raise problems[0]
        return settings

    @classmethod
    def examine(cls, config: Mapping[str, str]) -> tuple[Self | None, list[SettingError]]:
        """The settings of a configuration, or else all that is wrong with it."""
        problems = [cls._unknown(name) for name in config if not cls.has(name)]
        for name in cls.idle_in(config):
            if (harmless := cls.without_effect.get(name)) and config[name].strip() not in harmless:
                problems.append(SettingError(name, f"it cannot be changed from {' or '.join(harmless)}; remove it"))
        values = {}
        for definition in cls.definitions():
            try:
                values[definition.attribute] = definition.read(config)
            except SettingError as error:
                problems.append(error.with_traceback(None))
        if problems:
            return None, problems
        settings = cls(**values)
        try:
            settings.check()
        except SettingError as error:
            return None, [error.with_traceback(None)]
        return settings, []

    @classmethod
    def has(cls, name: str) -> bool:
        """Whether a configuration may have this name."""
        return cls._defines(name) or bool(cls.idle_in([name]))

    @classmethod
    def idle_in(cls, names: Iterable[str]) -> list[str]:
        """Those of the names that are `without_effect`."""
        prefixes = tuple(each for each in cls.without_effect if each.endswith("."))
        listed = (name for name in names if name in cls.without_effect or name.startswith(prefixes))
        return [name for name in listed if not cls._defines(name)]

    @classmethod
    def _defines(cls, name: str) -> bool:
        return any(definition.covers(name) for definition in cls.definitions())

    @classmethod
    def _unknown(cls, name: str) -> SettingError:
        nearest = get_close_matches(name, [definition.name for definition in cls.definitions()], 1)
        return SettingError(name, "there is no such setting" + "".join(f"; did you mean {each}?" for each in nearest))


S = TypeVar("S", bound=Settings)


class Plugin(Generic[S]):
    """Something that has settings. Name their class in brackets: `class Tail(Source[TailSettings])`."""

    settings_class: ClassVar[type[Settings]] = Settings

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        for base in vars(cls).get("__orig_bases__", ()):
            for argument in get_args(base):
                if isinstance(argument, type) and issubclass(argument, Settings):
                    cls.settings_class = argument

    def __init__(self, settings: S) -> None:
        self.settings = settings


def with_prefix(config: Mapping[str, str], prefix: str) -> dict[str, str]:
    """The settings whose names begin with `prefix`, without it."""
    return {name.removeprefix(prefix): value for name, value in config.items() if name.startswith(prefix)}


def as_text(value: object) -> str:
    """A value as a configuration spells it."""
    if isinstance(value, list | tuple):
        return ",".join(map(as_text, value))
    return str(value).lower() if isinstance(value, bool) else str(value)


@cache
def _definitions(settings: Any) -> tuple[Definition, ...]:
    if settings is Settings:
        return ()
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


def _boolean(text: str) -> bool:
    word = text.strip().lower()
    if word not in ("true", "false"):
        raise ValueError("Expected value to be either true or false")
    return word == "true"


def _int(text: str) -> int:
    try:
        return int(text)
    except ValueError:
        raise ValueError("Not a number of type INT") from None


def _float(text: str) -> float:
    try:
        if isfinite(number := float(text)):
            return number
    except ValueError:
        pass
    raise ValueError("Not a number of type DOUBLE")


def _path(text: str) -> Path:
    if "\0" in text:
        raise ValueError("A path cannot contain a null character")
    return Path(text.strip())


_PARSERS: Final[Mapping[Kind, Callable[[str], object]]] = {
    "string": lambda text: text.strip() or text,  # a tab or a line break may be a separator
    "int": _int,
    "float": _float,
    "boolean": _boolean,
    "list": lambda text: [item for each in text.split(",") if (item := each.strip())],
    "path": _path,
}
