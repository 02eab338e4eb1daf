"""Values of settings that are kept elsewhere, such as passwords (`config.providers`):

config.providers=file,dir,env
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider

ssl.key.password=${file:/etc/barnabas/secrets.properties:key.password}     a setting of another file
ssl.key.password=${dir:/run/secrets:key-password}                          the content of a file
ssl.key.password=${env:KEY_PASSWORD}                                       an environment variable
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final, TypeAlias

from barnabas.client.kafka_opts import as_option, system_property
from barnabas.client.text_files import UnreadableText, read_text
from barnabas.server.properties import read_properties

SETTING: Final = "config.providers"

_ALLOWED_CLASSES: Final = "org.apache.kafka.automatic.config.providers"
_VARIABLE: Final = re.compile(r"\$\{([^}]*?):(?:([^}]*?):)?([^}]*?)\}")
Lookup: TypeAlias = Callable[[str, str], str]
"""The value for a path, which may be empty, and a key. Raises ValueError with the reason."""


class ConfigProviders:
    """The providers that some settings name. It never shows a value."""

    def __init__(self, settings: Mapping[str, str], environment: Mapping[str, str] = os.environ) -> None:
        """Raises ValueError with the reason if the providers cannot be used."""
        self._lookups: dict[str, Lookup] = {}
        for name in filter(None, (part.strip() for part in settings.get(SETTING, "").split(","))):
            class_name = settings.get(f"{SETTING}.{name}.class", "").strip()
            allowed = system_property(_ALLOWED_CLASSES, environment)
            if allowed is not None and class_name not in map(str.strip, allowed.split(",")):
                raise ValueError(f"{class_name} is not allowed: {as_option(_ALLOWED_CLASSES, class_name)}")
            make = _CLASSES.get(class_name.rpartition(".")[2])
            if make is None:
                raise ValueError(
                    f"{SETTING}.{name}.class is {class_name or 'not set'}; there are {', '.join(_CLASSES)}"
                )
            prefix = f"{SETTING}.{name}.param."
            given = {each.removeprefix(prefix): text for each, text in settings.items() if each.startswith(prefix)}
            self._lookups[name] = make(given, environment)

    def resolve(self, text: str) -> str:
        """The text with each `${provider:path:key}` replaced. Raises ValueError if a value is missing."""

        def value(found: re.Match[str]) -> str:
            lookup = self._lookups.get(found[1])
            return found[0] if lookup is None else lookup(found[2] or "", found[3])

        return _VARIABLE.sub(value, text) if self._lookups else text


def _file(parameters: Mapping[str, str], environment: Mapping[str, str]) -> Lookup:
    is_allowed = _allowed(parameters)

    def value(path: str, key: str) -> str:
        try:
            entries, _ = read_properties(is_allowed(path))
        except OSError as error:
            raise ValueError(f"{path}: {error.strerror}") from None
        for entry in reversed(entries):
            if entry.name == key:
                return entry.value
        raise ValueError(f"{path} has no {key}")

    return value


def _directory(parameters: Mapping[str, str], environment: Mapping[str, str]) -> Lookup:
    is_allowed = _allowed(parameters)

    def value(path: str, key: str) -> str:
        file = is_allowed(path) / key
        if file.parent != is_allowed(path):
            raise ValueError(f"{key} is not the name of a file in {path}")
        try:
            return read_text(file).removesuffix("\n")  # most editors add one
        except OSError as error:
            raise ValueError(f"{file}: {error.strerror}") from None
        except UnreadableText as error:
            raise ValueError(f"{file}, {error}") from None

    return value


def _variable(parameters: Mapping[str, str], environment: Mapping[str, str]) -> Lookup:
    pattern = re.compile(parameters.get("allowlist.pattern", ".*"))

    def value(path: str, key: str) -> str:
        if path:
            raise ValueError(f"environment variables have no path such as {path}")
        if key not in environment or not pattern.fullmatch(key):
            raise ValueError(f"there is no environment variable {key}, or allowlist.pattern leaves it out")
        return environment[key]

    return value


_CLASSES: Final[Mapping[str, Callable[[Mapping[str, str], Mapping[str, str]], Lookup]]] = {
    "FileConfigProvider": _file,
    "DirectoryConfigProvider": _directory,
    "EnvVarConfigProvider": _variable,
}


def _allowed(parameters: Mapping[str, str]) -> Callable[[str], Path]:
    """Checks a path against the parameter `allowed.paths`."""
    allowed = [Path(os.path.normpath(part.strip())) for part in parameters.get("allowed.paths", "").split(",") if part]

    def check(path: str) -> Path:
        normal = Path(os.path.normpath(path))
        if allowed and not any(normal.is_relative_to(each) for each in allowed):
            raise ValueError(f"{path} is not in allowed.paths")
        return normal

    return check
