"""Keeps a connector's passwords out of answers, traces and logs.

A setting is secret if its class says so, or if its name does. The second rule covers overrides, and classes that are
not installed. A password inside a URL is masked by itself. A reference such as `${env:PASSWORD}` is no secret.

A mask in a new configuration stands for the stored secret, unless the change could send that secret elsewhere.
"""

from __future__ import annotations

import re
import traceback
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Final
from urllib.parse import quote, unquote

from barnabas.connect.api import MASK, SettingError
from barnabas.connect.runtime.plugins import PluginError, Plugins
from barnabas.runtime.settings.provided_values import hidden, note_provided

_WORDS: Final = (
    r"password|passwd|pwd|passphrase|secret|token|credentials?|authorization|signature"
    r"|(?:secret|access|api|private|account|keystore)[._-]?key"
)
_SECRET_NAME: Final = re.compile(rf"(?:{_WORDS}|jaas\.config|user\.info|key\.pem)$", re.IGNORECASE)
_IN_TEXT: Final = (
    re.compile(r"(://[^\s/:@]*:)((?:(?!://)\S)+)(?=@)"),
    re.compile(rf"((?:[?&;\s]|^)[\w.-]{{0,40}}(?:{_WORDS}|sig)=)([^&;\s]+)", re.IGNORECASE),
)
_NAMES_A_CLASS: Final = re.compile(r"connector\.class()|(\w+\.converter)|((?:transforms|predicates)\..+)\.type")
_REFERENCE: Final = re.compile(r"\$\{[\w.-]+:[^}]*\}")
_QUOTED: Final = re.compile(r"""(?:password|secret)\s*=\s*["']([^"']+)""", re.IGNORECASE)
_SHORTEST: Final = 3
_OF_A_PART: Final = re.compile(r"(?:\w+\.converter|\w+\.override)(?=\.|$)|(?:transforms|predicates)\.[^.]+")
_DIRECTS: Final = re.compile(
    r"(?:^|[._-])(?:ur[il]s?|\w*host\w*|ports?|endpoints?|servers?|brokers?|address\w*|proxy|region|warehouse"
    r"|ssl\w*|tls|https|security|sasl|auth\w*|header\.separator|catalog\.type)(?:[._-]|$)",
    re.IGNORECASE,
)
"""The names of settings that say who gets a secret, or how it travels."""


class Secrets:
    """The secrets of one configuration."""

    def __init__(self, config: Mapping[str, str], plugins: Plugins, *, imports: bool = True) -> None:
        """Without `imports` it asks only the classes that are loaded, and so cannot block."""
        self._config: Final = config
        self._plugins: Final = plugins
        self._names: Final = {*_declared(config, plugins, imports), *filter(_SECRET_NAME.search, config)}

    def masked(self) -> dict[str, str]:
        """The configuration as answers show it."""
        return {name: self._masked(name, value) for name, value in self._config.items()}

    def restored(self, new: Mapping[str, str]) -> dict[str, str]:
        """A new configuration in which masks stand for the values of this one. Raises SettingError."""
        masked, config = self.masked(), dict(new)
        for name, value in new.items():
            if value == masked.get(name):
                config[name] = self._config[name]
            elif MASK in value:
                raise SettingError(name, f"{MASK} keeps a value only if nothing else in it changes: give the secret")
        changed = sorted(name for name in masked.keys() | new.keys() if config.get(name) != self._config.get(name))
        for name in (name for name in new if new[name] != config[name]):
            if cause := next((each for each in changed if self._redirects(each, config.get(each, ""), name)), None):
                raise SettingError(name, f"{MASK} does not keep it when {cause} changes: give the secret")
        return config

    def _redirects(self, name: str, value: str, secret: str) -> bool:
        """Whether the new value of this setting may bring the `secret` to another server, or to another class."""
        if _part_of(name) != _part_of(secret):
            return False
        if _NAMES_A_CLASS.fullmatch(name):
            return not self._are_one_class(value, self._config.get(name, ""))
        if name in self._names or _SECRET_NAME.search(name):
            return False
        return "://" in value or _DIRECTS.search(name) is not None

    def _are_one_class(self, one: str, other: str) -> bool:
        try:
            return self._plugins.find(one) == self._plugins.find(other)
        except PluginError:
            return False

    def scrubbed(self, text: str, *, is_answer: bool = False) -> str:
        """The text without the secrets, and without what config providers gave.

        The answer to a configuration keeps what that has sent in the clear. A mask there would confirm a guess.
        """
        known = " ".join(self.masked().values())
        for secret in sorted(set(self._values()), key=len, reverse=True):
            if not (is_answer and secret in known):
                text = text.replace(secret, MASK)
        return hidden(text, known=known)

    def trace(self, error: BaseException) -> str:
        """The error comes first, as in Java's traces, because tools show the first line."""
        summary, whole = "".join(traceback.format_exception_only(error)), "".join(traceback.format_exception(error))
        return self.scrubbed(whole if whole == summary else f"{summary}\n{whole}")

    def hide_in_logs(self) -> None:
        """From now on the process logs a mask for them, even if a plugin is careless."""
        for secret in self._values():
            note_provided(MASK, secret)

    def _masked(self, name: str, value: str) -> str:
        if name in self._names:
            return _mask(value)
        for pattern in _IN_TEXT:
            value = pattern.sub(lambda found: found[1] + _mask(found[2]), value)
        return value

    def _values(self) -> Iterator[str]:
        for name, value in self._config.items():
            found = [each[2] for pattern in _IN_TEXT for each in pattern.finditer(value)]
            if name in self._names:
                found += [value.strip(), value.partition(":")[2].strip(), *_QUOTED.findall(value)]
            for secret in found:
                if len(secret) >= _SHORTEST and not _REFERENCE.fullmatch(value) and _mask(secret) == MASK:
                    yield from (secret, repr(secret)[1:-1], unquote(secret), quote(secret, "", errors="replace"))


def _mask(secret: str) -> str:
    return secret if not secret or _REFERENCE.fullmatch(secret) else MASK


def _part_of(name: str) -> str:
    """The converter, client, transform or predicate that has this setting. It is empty for the connector."""
    return found[0] if (found := _OF_A_PART.match(name)) else ""


def _declared(config: Mapping[str, str], plugins: Plugins, imports: bool) -> Iterator[str]:
    for key, value in config.items():
        if (found := _NAMES_A_CLASS.fullmatch(key)) and (imports or plugins.is_loaded(value)):
            prefix = f"{owner}." if (owner := found[2] or found[3]) else ""
            with suppress(PluginError):
                secret = [each for each in plugins.load(value).settings_class.definitions() if each.secret]
                own = (name for name in config if name.startswith(prefix))
                yield from (name for name in own if any(each.covers(name[len(prefix) :]) for each in secret))
