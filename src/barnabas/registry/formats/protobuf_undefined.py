"""Takes undefined options and missing imports out of a Protobuf file, so that protoc can compile the rest.

    import "validate/validate.proto";                       with no reference of this name
    string email = 1 [(validate.rules).string.email = true];

Confluent's registry accepts such files, and neither line changes how a record is encoded.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from typing import Final, NamedTuple

from barnabas.registry.formats.protobuf_dialect import tokens_of

_MISSING: Final = re.compile(r"^(.+): File not found\.$", re.MULTILINE)
_UNKNOWN: Final = re.compile(r'^(.+?):\d+:\d+: Option "(\([\w.]+\)|\w+)" unknown', re.MULTILINE)
_OPENING: Final = ("[", "{")
_CLOSING: Final = ("]", "}")


class Undefined(NamedTuple):
    """An option or an import that was taken out, in a form that does not depend on spaces or comments."""

    place: str
    """The names of the definitions around it."""
    name: str
    value: str


def missing_files(errors: str) -> list[str]:
    """The imports that protoc did not find."""
    return _MISSING.findall(errors)


def without_undefined(texts: Mapping[str, str], errors: str) -> dict[str, tuple[str, list[Undefined]]]:
    """Each text without the options and imports that protoc's errors name, and what was taken out of it."""
    files, unknown = set(missing_files(errors)), _UNKNOWN.findall(errors)
    found = {}
    for name, text in texts.items():
        remover = _Remover({option for file, option in unknown if file == name}, files)
        rest = "".join(remover.kept(iter(tokens_of(text))))
        found[name] = (rest if remover.removed else text), remover.removed
    return found


class _Remover:
    """Keeps all line breaks, so that later errors name the right line."""

    def __init__(self, options: Collection[str], files: Collection[str]) -> None:
        self.removed: Final[list[Undefined]] = []
        self._options: Final = options
        self._files: Final = files
        self._blocks: Final[list[str]] = []

    def kept(self, tokens: Iterator[str]) -> Iterator[str]:
        statement: list[str] = []
        for token in tokens:
            if token in ("option", "import") and not statement:
                rest, end = _until(tokens, (";",))
                is_removed = self._option(rest, "") if token == "option" else self._import(rest)
                yield _line_breaks(rest) if is_removed else "".join([token, *rest, end])
            elif token == "[":
                yield self._bracketed(tokens, _defined_by(statement))
            else:
                yield token
                if token == "{":
                    self._blocks.append(_defined_by(statement))
                elif token == "}":
                    del self._blocks[-1:]
                if token in ("{", "}", ";"):
                    statement = []
                elif not token.isspace():
                    statement.append(token)

    def _bracketed(self, tokens: Iterator[str], owner: str) -> str:
        kept, breaks, end = list[str](), "", ","
        while end == ",":
            option, end = _until(tokens, (",", "]"))
            if self._option(option, owner):
                breaks += _line_breaks(option)
            else:
                kept.append("".join(option))
        return breaks + (f"[{','.join(kept)}{end}" if kept else "")

    def _option(self, tokens: list[str], owner: str) -> bool:
        """Whether the option is taken out."""
        words = [each for each in tokens if not each.isspace() and each not in (",", ";", ":")]
        length = 3 if words[:1] == ["("] else 1
        name = "".join(words[:length])
        if name not in self._options:
            return False
        place = "/".join([*self._blocks, owner])
        self.removed.append(Undefined(place, name.replace("(.", "("), " ".join(words[length:])))
        return True

    def _import(self, tokens: list[str]) -> bool:
        words = [each for each in tokens if not each.isspace()]
        if not words or words[-1][1:-1] not in self._files:
            return False
        self.removed.append(Undefined("import", words[-1][1:-1], " ".join(words[:-1])))
        return True


def _until(tokens: Iterator[str], ends: Collection[str]) -> tuple[list[str], str]:
    """The tokens before the first of these ends that is outside all brackets, and that end."""
    found: list[str] = []
    depth = 0
    for token in tokens:
        if token in ends and not depth:
            return found, token
        depth += (token in _OPENING) - (token in _CLOSING)
        found.append(token)
    return found, ""


def _defined_by(statement: list[str]) -> str:
    """The name of the field, enum value or block that this statement defines."""
    if "=" in statement:
        return statement[statement.index("=") - 1]
    return " ".join(statement[:2])


def _line_breaks(tokens: list[str]) -> str:
    return "\n" * "".join(tokens).count("\n")
