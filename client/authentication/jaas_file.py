"""The JAAS file that `KAFKA_OPTS=-Djava.security.auth.login.config=FILE` names, with a section for each program."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from getpass import getuser
from pathlib import Path
from typing import Final
from urllib.parse import unquote, urlsplit

from barnabas.client.authentication.jaas import (
    BEARER_MODULE,
    KERBEROS_MODULE,
    PLAIN_MODULE,
    SCRAM_MODULE,
    LoginModule,
    parse_sections,
)
from barnabas.client.authentication.kafka_opts import system_property

JAAS_FILE: Final = "java.security.auth.login.config"

_REFERENCE: Final = re.compile(r"\$\{\{.*?(?:\}\}|\Z)|\$\{([^}]*)\}", re.DOTALL)
_MODULE_OF: Final = {"PLAIN": PLAIN_MODULE, "OAUTHBEARER": BEARER_MODULE, "GSSAPI": KERBEROS_MODULE}


def module_of(mechanism: str) -> str:
    """The name of the login module for a SASL mechanism."""
    return _MODULE_OF.get(mechanism, SCRAM_MODULE)


@dataclass(frozen=True, slots=True)
class Section:
    """The login modules of one section. `place` names the file and the section, for people."""

    place: str
    modules: Sequence[LoginModule]

    def options(self, mechanism: str) -> dict[str, str] | None:
        """The options for a SASL mechanism, or None if it has no module here. Raises ValueError for a foreign module.

        As in Kafka, the first module that has an option wins, and PLAIN and SCRAM can use each other's login.
        """
        for module in self.modules:
            try:
                module.check()
            except ValueError as error:
                raise ValueError(f"{self.place}: {module.name}: {error}") from None
        wanted = module_of(mechanism)
        found = [module.options for module in self.modules if module.name == wanted]
        if not found and wanted in (PLAIN_MODULE, SCRAM_MODULE):
            found = [
                {name: module.options[name] for name in ("username", "password", "tokenauth") if name in module.options}
                for module in self.modules
                if module.name in (PLAIN_MODULE, SCRAM_MODULE)
            ]
        return {name: value for options in reversed(found) for name, value in options.items()} if found else None


def jaas_section(*names: str, environment: Mapping[str, str] = os.environ) -> Section | None:
    """The first of these sections that the file has. None if no file is named, or if it has none of them.

    Raises ValueError with the file's name if it cannot be read.
    """
    named = system_property(JAAS_FILE, environment)
    if named is None:
        return None
    try:
        path = _path(_expanded(named.removeprefix("="), environment))
        sections = parse_sections(path.read_text("utf-8-sig"))
        name = next((name for name in names if sections.get(name)), None)
        if name is None:
            return None
        modules = [
            LoginModule(module.class_name, {key: _expanded(text, environment) for key, text in module.options.items()})
            for module in sections[name]
        ]
    except OSError as error:
        raise ValueError(f"-D{JAAS_FILE}={named}: {error.strerror}") from None
    except UnicodeDecodeError:
        raise ValueError(f"-D{JAAS_FILE}={named}: the file is not UTF-8 text; save it as UTF-8") from None
    except ValueError as error:
        raise ValueError(f"-D{JAAS_FILE}={named}: {error}") from None
    return Section(f"{path}, section {name}", modules)


def _path(text: str) -> Path:
    if text.startswith("file:"):
        return Path(unquote(urlsplit(text).path))
    if "://" in text:
        raise ValueError("only a file on this machine can be read")
    return Path(text)


def _expanded(text: str, environment: Mapping[str, str]) -> str:
    """The text with each `${name}` replaced by that system property."""

    def value(reference: re.Match[str]) -> str:
        name = reference[1]
        if name is None:
            return reference[0]
        found = system_property(name, environment)
        if found is None:
            found = _built_in(name)
        if found is None:
            raise ValueError("a ${...} names a system property that is not set with -D")
        return found

    expanded = _REFERENCE.sub(value, text)
    if text and not expanded:
        raise ValueError("a ${...} leaves a value empty")
    return expanded


def _built_in(name: str) -> str | None:
    match name:
        case "/" | "file.separator":
            return os.sep
        case "user.home":
            return str(Path.home())
        case "user.dir":
            return str(Path.cwd())
        case "user.name":
            return getuser()
    return None
