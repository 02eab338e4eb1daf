"""Reads JAAS text, in which Java's programs name users and passwords. `sasl.jaas.config` holds one login module:

    org.apache.kafka.common.security.plain.PlainLoginModule required username="ops" password="secret";

A file holds sections of them, such as `KafkaServer { ... };` (see `jaas_file`). Words, quotes, escapes and comments
are those of Java's StreamTokenizer. Errors never quote the text, because it has passwords.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from barnabas.client.authentication.kafka_opts import system_property

PLAIN_MODULE: Final = "PlainLoginModule"
SCRAM_MODULE: Final = "ScramLoginModule"
BEARER_MODULE: Final = "OAuthBearerLoginModule"
KERBEROS_MODULE: Final = "Krb5LoginModule"

_MODULES: Final = (PLAIN_MODULE, SCRAM_MODULE, BEARER_MODULE, KERBEROS_MODULE)
_FLAGS: Final = ("required", "requisite", "sufficient", "optional")
_FORM: Final = (
    'it is read in the form ...ScramLoginModule required username="..." password="..."; and with '
    "PlainLoginModule, OAuthBearerLoginModule and Krb5LoginModule, no others"
)

_LETTERS: Final = "A-Za-z_$\xa0-\U0010ffff"
_SPACE: Final = r"(?P<space>[\x00- ]+|/\*.*?(?:\*/|\Z)|/[^\r\n]*)"
_QUOTED: Final = r"""(?P<quote>["'])(?P<quoted>(?:\\.|(?!(?P=quote))[^\\\r\n])*)(?P=quote)?"""
_IN_SETTING: Final = rf"{_SPACE}|{_QUOTED}|(?P<word>[{_LETTERS}][{_LETTERS}0-9.-]*)|."
_IN_FILE: Final = rf"{_SPACE}|{_QUOTED}|(?P<word>[{_LETTERS}*][{_LETTERS}*0-9.-]*)|."
_LENIENT: Final = (
    r"""(?P<space>\s+)|(?P<quote>["'])(?P<quoted>(?:\\.|(?!(?P=quote))[^\\])*)(?P=quote)"""
    r"""|(?P<word>(?:(?<==)|(?<==\s))[^\s;"']+|[^\s;"'=]+)|."""
)
"""For settings that Java refuses only because a name or value has no quotes: `password=123`, `keyTab=/etc/keytab`."""
_ESCAPE: Final = re.compile(r"\\([0-3][0-7]{2}|[0-7]{1,2}|.)", re.DOTALL)
_ESCAPES: Final = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}


@dataclass(frozen=True, slots=True)
class LoginModule:
    """A Java class with its options."""

    class_name: str
    options: dict[str, str] = field(repr=False)

    @property
    def name(self) -> str:
        """The class without its package."""
        return self.class_name.rpartition(".")[2]

    def check(self) -> None:
        """Raise ValueError unless this is one of Kafka's four modules, and Java's system properties allow it."""
        if self.name not in _MODULES:
            raise ValueError(_FORM)
        for rule, must_be_listed in (("allowed", True), ("disallowed", False)):
            name = f"org.apache.kafka.{rule}.login.modules"
            listed = system_property(name)
            if listed is not None and (self.class_name in map(str.strip, listed.split(","))) != must_be_listed:
                raise ValueError(f"-D{name} does not allow the {self.name}")


def parse_jaas(text: str) -> tuple[str, dict[str, str]]:
    """The login module's name without its package, and its options. ValueError if the text has another form."""
    try:
        module = _only_module(_Tokens(text, _IN_SETTING))
    except ValueError as error:
        try:
            module = _only_module(_Tokens(text, _LENIENT))
        except ValueError:
            raise ValueError(f"{_FORM} ({error})") from None
    module.check()
    return module.name, module.options


def parse_sections(text: str) -> dict[str, list[LoginModule]]:
    """The sections of a JAAS file, by name. Raises ValueError with the line of the mistake."""
    tokens = _Tokens(text, _IN_FILE)
    sections: dict[str, list[LoginModule]] = {}
    while not tokens.at_end:
        name = tokens.text("the name of a section")
        if name in sections:
            raise ValueError(f"there are two sections {name}")
        tokens.expect("{")
        sections[name] = []
        while not tokens.skip("}"):
            sections[name].append(_module(tokens))
        tokens.expect(";")
    return sections


def _only_module(tokens: _Tokens) -> LoginModule:
    module = _module(tokens)
    if not tokens.at_end:
        raise tokens.mistake("nothing after the first module's ;")
    return module


def _module(tokens: _Tokens) -> LoginModule:
    class_name = tokens.text("a login module")
    no_flag = tokens.mistake(f"one of {', '.join(_FLAGS)}")
    if tokens.text("required").lower() not in _FLAGS:
        raise no_flag
    options: dict[str, str] = {}
    while not tokens.skip(";"):
        name = tokens.text("an option or ;")
        tokens.expect("=")
        options[name] = tokens.text("a value in double quotes")
    return LoginModule(class_name, options)


class _Tokens:
    """The words, quoted texts and signs that are still to be read."""

    def __init__(self, text: str, pattern: str) -> None:
        self._source: Final = text
        found: Iterator[re.Match[str]] = re.finditer(pattern, text, re.DOTALL)
        self._left: Final = deque(token for token in found if token["space"] is None)

    @property
    def at_end(self) -> bool:
        return not self._left

    def text(self, what: str) -> str:
        if self.at_end or not (self._left[0]["word"] or self._left[0]["quote"]):
            raise self.mistake(what)
        token = self._left.popleft()
        return token["word"] or unescaped(token["quoted"])

    def skip(self, sign: str) -> bool:
        is_next = not self.at_end and self._left[0][0] == sign
        if is_next:
            self._left.popleft()
        return is_next

    def expect(self, sign: str) -> None:
        if not self.skip(sign):
            raise self.mistake(sign)

    def mistake(self, expected: str) -> ValueError:
        if self.at_end:
            return ValueError(f"expected {expected} at the end")
        lines = re.split(r"\r\n?|\n", self._source[: self._left[0].start()])
        return ValueError(f"expected {expected} in line {len(lines)}, column {len(lines[-1]) + 1}")


def unescaped(text: str) -> str:
    """What the text means inside quotes."""
    return _ESCAPE.sub(_unescaped, text)


def _unescaped(escape: re.Match[str]) -> str:
    code = escape[1]
    return chr(int(code, 8)) if code[0] in "01234567" else _ESCAPES.get(code, code)
