"""Values of settings that are kept elsewhere, such as passwords (`config.providers`):

config.providers=file,dir,env
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider

ssl.key.password=${file:/etc/barnabas/secrets.properties:key.password}     a setting of another file
ssl.key.password=${dir:/run/secrets:key-password}                          the content of a file
ssl.key.password=${env:KEY_PASSWORD}                                       an environment variable

The operator wrote the references in a file, so they may read anything unless the parameters `allowed.paths` and
`allowlist.pattern` restrict them. A reference that a request brought may read only what these parameters allow.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final, TypeAlias

from barnabas.client.authentication.kafka_opts import as_option, system_property
from barnabas.java import regexes
from barnabas.metadata.setting_values import list_items
from barnabas.runtime.settings.properties import read_properties
from barnabas.runtime.settings.provided_values import register_provided

SETTING: Final = "config.providers"

_ALLOWED_CLASSES: Final = "org.apache.kafka.automatic.config.providers"
_VARIABLE: Final = re.compile(r"\$\{([^}]*)\}")
Lookup: TypeAlias = Callable[[str, str, bool], str]
"""The value for a path, which may be empty, a key, and whether a request asks. Raises ValueError with the reason."""


class ConfigProviders:
    """The providers that some settings name. It never shows a value."""

    def __init__(self, settings: Mapping[str, str], environment: Mapping[str, str] = os.environ) -> None:
        """Raises ValueError with the reason if the providers cannot be used."""
        self._lookups: dict[str, Lookup] = {}
        for name in list_items(settings.get(SETTING, "")):
            class_name = settings.get(f"{SETTING}.{name}.class", "").strip()
            allowed = system_property(_ALLOWED_CLASSES, environment)
            if allowed is not None and class_name not in list_items(allowed):
                raise ValueError(f"{class_name} is not allowed: {as_option(_ALLOWED_CLASSES, class_name)}")
            make = _CLASSES.get(class_name.rpartition(".")[2])
            if make is None:
                raise ValueError(
                    f"{SETTING}.{name}.class is {class_name or 'not set'}; there are {', '.join(_CLASSES)}"
                )
            prefix = f"{SETTING}.{name}.param."
            given = {each.removeprefix(prefix): text for each, text in settings.items() if each.startswith(prefix)}
            self._lookups[name] = make(given, environment)

    def resolve(self, text: str, *, from_request: bool = False) -> str:
        """The text with each `${provider:path:key}` replaced. Raises ValueError if a value is missing or forbidden."""

        def value(found: re.Match[str]) -> str:
            provider, *rest = found[1].split(":", 2)
            lookup = self._lookups.get(provider)
            if lookup is None or not rest:
                return found[0]
            provided = lookup(rest[0] if rest[1:] else "", rest[-1], from_request)
            around = text[found.start() - 1 : found.start()] + text[found.end() : found.end() + 1]
            register_provided(found[0], provided, is_in_word=any(each.isalnum() or each in "}$" for each in around))
            return provided

        end = text.rfind("}") + 1  # the search stays linear if every "${" has an end
        return _VARIABLE.sub(value, text[:end]) + text[end:]

    def are_named_in(self, text: str) -> bool:
        """Whether the text has a reference to one of the providers. Nothing is read."""
        return any(f"${{{name}:" in text for name in self._lookups)


def _file(parameters: Mapping[str, str], environment: Mapping[str, str]) -> Lookup:
    allowed = _AllowedPaths(parameters)

    def value(path: str, key: str, from_request: bool) -> str:
        try:
            entries, malformed = read_properties(allowed.file(path, "", from_request))
        except OSError as error:
            raise ValueError(f"{path}: {error.strerror}") from None
        for entry in reversed(entries):
            if entry.name == key:
                return entry.value
        if malformed:
            raise ValueError(f"{path}, line {malformed[0].line}: {malformed[0].reason}")
        raise ValueError(f"{path} has no {key}")

    return value


def _directory(parameters: Mapping[str, str], environment: Mapping[str, str]) -> Lookup:
    allowed = _AllowedPaths(parameters)

    def value(path: str, key: str, from_request: bool) -> str:
        if key in ("", ".", "..") or "/" in key:
            raise ValueError(f"{key} is not the name of a file in {path}")
        try:
            text = allowed.file(path, key, from_request).read_text("utf-8-sig")
        except OSError as error:
            raise ValueError(f"{Path(path, key)}: {error.strerror}") from None
        except UnicodeDecodeError:
            raise ValueError(f"{Path(path, key)} is not UTF-8 text; save it as UTF-8") from None
        return text.removesuffix("\n")  # most editors add one

    return value


def _variable(parameters: Mapping[str, str], environment: Mapping[str, str]) -> Lookup:
    try:
        pattern = regexes.compiled(parameters.get("allowlist.pattern", ".*"))
    except ValueError as error:
        raise ValueError(f"allowlist.pattern: {error}") from None

    def value(path: str, key: str, from_request: bool) -> str:
        if path:
            raise ValueError(f"environment variables have no path such as {path}")
        if from_request and "allowlist.pattern" not in parameters:
            raise ValueError(_not_for_requests("allowlist.pattern"))
        if key not in environment or not pattern.fullmatch(key):
            raise ValueError(f"there is no environment variable {key}, or allowlist.pattern leaves it out")
        return environment[key]

    return value


_CLASSES: Final[Mapping[str, Callable[[Mapping[str, str], Mapping[str, str]], Lookup]]] = {
    "FileConfigProvider": _file,
    "DirectoryConfigProvider": _directory,
    "EnvVarConfigProvider": _variable,
}


class _AllowedPaths:
    """The parameter `allowed.paths`."""

    def __init__(self, parameters: Mapping[str, str]) -> None:
        self._roots: Final = [os.path.abspath(part) for part in list_items(parameters.get("allowed.paths", ""))]

    def file(self, path: str, name: str, from_request: bool) -> Path:
        """The file to open: `name` in the directory `path`, or else `path` itself. Raises ValueError if it is not
        allowed, and the text is the same whether or not the file exists.
        """
        normal, refusal = Path(os.path.abspath(path)), ValueError(f"{path} is not in allowed.paths")
        if self._roots and not any(map(normal.is_relative_to, self._roots)):
            raise refusal
        if not from_request:
            return normal / name
        if not self._roots:
            raise ValueError(_not_for_requests("allowed.paths"))
        real = Path(os.path.realpath(normal / name))
        if not any(real.is_relative_to(os.path.realpath(root)) for root in self._roots):
            raise refusal
        if real.exists() and not real.is_file():  # reading a pipe or a device could stop the node
            raise ValueError(f"{Path(path, name)} is not a regular file")
        return real


def _not_for_requests(parameter: str) -> str:
    return f"a request may use this provider only if the node's own file sets {SETTING}.PROVIDER.param.{parameter}"
