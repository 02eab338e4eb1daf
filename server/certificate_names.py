"""The names of users who log in with a certificate: its subject, and `ssl.principal.mapping.rules`. A core.

CN=orders,OU=Shop,O=Example      the subject, as Kafka writes it: the last part first
RULE:^CN=(.*?),.*$/$1/L,DEFAULT  makes `orders` of it, and leaves other subjects as they are
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final, TypeAlias

from barnabas.protocol.dataclass import dataclass

Subject: TypeAlias = Iterable[Iterable[tuple[str, str]]]
"""The format of `subject` in `ssl.SSLObject.getpeercert`."""

_SHORT: Final = {
    "commonName": "CN",
    "countryName": "C",
    "localityName": "L",
    "stateOrProvinceName": "ST",
    "organizationName": "O",
    "organizationalUnitName": "OU",
    "streetAddress": "STREET",
    "domainComponent": "DC",
    "userId": "UID",
}
_EMAIL: Final = "1.2.840.113549.1.9.1"
_IA5_STRING: Final = 0x16
_RULE: Final = re.compile(r"\s*(?:DEFAULT|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)")
_IN_JAVA: Final = re.compile(r"\\(.)|\$(\d)|\\$")
"""`$1` is a group, and a backslash escapes the next character."""


def distinguished_name(subject: Subject) -> str:
    """The subject as RFC 2253 writes it."""
    parts = ["+".join(_pair(name, value) for name, value in part) for part in subject]
    return ",".join(reversed(parts))


def _pair(name: str, value: str) -> str:
    if name == "emailAddress":  # Java knows no short name for it, and shows its encoding
        data = value.encode()
        return f"{_EMAIL}=#{bytes((_IA5_STRING, len(data))).hex()}{data.hex()}"
    text = re.sub(r'([,+"\\<>;])', r"\\\1", value)
    if text.startswith((" ", "#")):
        text = f"\\{text}"
    if text.endswith(" ") and len(text) > 1:
        text = f"{text[:-1]}\\ "
    return f"{_SHORT.get(name, name)}={text}"


@dataclass(frozen=True, slots=True)
class Rule:
    """One rule. `pattern` is None for DEFAULT."""

    pattern: re.Pattern[str] | None = None
    replacement: str = ""
    case: str = ""

    def apply(self, name: str) -> str | None:
        """The user's name, or None if the rule does not match this subject."""
        if self.pattern is None:
            return name
        if not self.pattern.fullmatch(name):
            return None
        found = self.pattern.sub(self.replacement, name)
        return {"L": found.lower(), "U": found.upper()}.get(self.case, found)


def parse_rules(text: str) -> Sequence[Rule]:
    """Raises ValueError with the reason if the text has another form."""
    rules: list[Rule] = []
    place = 0
    while place < len(text.rstrip()):
        found = _RULE.match(text, place)
        if found is None:
            raise ValueError(f"{text[place:].strip()!r} is neither DEFAULT nor RULE:pattern/replacement/[LU]")
        pattern, replacement, case = found.groups()
        if pattern is None:
            rules.append(Rule())
        else:
            rules.append(_rule(pattern, replacement, case))
        place = found.end()
    return rules or [Rule()]


def _rule(pattern: str, replacement: str, case: str) -> Rule:
    try:
        compiled = re.compile(pattern.replace("\\/", "/"))
    except re.error as error:
        raise ValueError(f"RULE:{pattern}/{replacement}/{case}: {error}") from None

    def as_python(found: re.Match[str]) -> str:
        if found[2] is None:
            return (found[1] or "").replace("\\", "\\\\")
        if int(found[2]) > compiled.groups:
            raise ValueError(f"RULE:{pattern}/{replacement}/{case}: there is no group {found[2]}")
        return f"\\g<{found[2]}>"

    return Rule(compiled, _IN_JAVA.sub(as_python, replacement), case)


def user_name(subject: Subject, rules: Sequence[Rule]) -> str | None:
    """The user's name by the first rule that matches the subject. None: the user cannot log in."""
    name = distinguished_name(subject)
    return next((found for rule in rules if (found := rule.apply(name)) is not None), None)
