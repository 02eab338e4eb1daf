"""YAML in which each value knows its line, and is the text that was typed: `no`, `010` and `1e3` stay as they are."""

from __future__ import annotations

import difflib
import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from barnabas.operations.errors import InvalidInput
from barnabas.service.masking import MASK

PLACEHOLDER: Final = re.compile(r"\$(?P<escape>\$)?\{(?P<source>env|file):(?P<name>[^}:|]*)(?P<keep>(?:\||:-)[^}]*)?\}")
_STANDARD: Final = "tag:yaml.org,2002:"
_NO_TEXT: Final = re.compile("[\0\ud800-\udfff]")
_SHORTEST_SECRET: Final = 3


class Mistake(InvalidInput):
    """Its text begins with the file and the line."""


@dataclass(slots=True)
class Source:
    """A file, and what its reader has found so far."""

    path: Path
    environment: Mapping[str, str] = field(repr=False)
    mistakes: list[str] = field(default_factory=list)
    secrets: set[str] = field(default_factory=set, repr=False)
    mappings: dict[int, dict[str, Node] | None] = field(default_factory=dict)
    """Each mapping is merged once, however many aliases it has. None while that goes on."""

    def root(self) -> Node:
        import yaml  # noqa: PLC0415 - 30 ms, and only two commands need it

        text = _text_of(self.path)
        try:
            root = yaml.compose(text, yaml.SafeLoader)
        except yaml.MarkedYAMLError as error:  # its own text quotes the line, which may have a secret
            line = error.problem_mark.line if error.problem_mark else 0
            reason = ", ".join(filter(None, (error.context, error.problem)))
            if "alias" in reason or "got '{'" in reason:
                reason += "; put quotes around a value that begins with *, and around ${...} inside brackets"
            if (at := text.find("\xa0")) >= 0 and (odd := text.count("\n", 0, at)) <= line:
                reason += f"; line {odd + 1} has a no-break space"
            raise Mistake(f"{self.path}, line {line + 1}: {reason}") from None
        except yaml.YAMLError as error:
            line = text.count("\n", 0, getattr(error, "position", 0))
            raise Mistake(f"{self.path}, line {line + 1}: YAML allows no control characters") from None
        except (ValueError, OverflowError):
            raise Mistake(f"{self.path}: an escape with \\U names no character") from None
        if root is None:
            raise Mistake(f"{self.path}, line 1: the file declares nothing")
        return Node(self, root, "the file", root.start_mark.line + 1)


@dataclass(frozen=True, slots=True)
class Node:
    """A value, with the key and the line under which it stands. All methods raise Mistake."""

    source: Source
    raw: Any = field(repr=False)
    key: str
    line: int

    @property
    def place(self) -> str:
        return f"{self.source.path}, line {self.line}"

    def wrong(self, reason: str) -> Mistake:
        return Mistake(f"{self.place}: {reason}")

    @contextmanager
    def noting(self) -> Iterator[None]:
        """Record an error in this value and go on, so that one run finds many."""
        try:
            yield
        except InvalidInput as error:
            self.source.mistakes.append(str(error if isinstance(error, Mistake) else self.wrong(str(error))))

    def entries(self) -> dict[str, Node]:
        self._expect("mapping", "must have keys and values; {} stands for none")
        known = self.source.mappings
        if id(self.raw) not in known:
            known[id(self.raw)] = None
            known[id(self.raw)] = self._merged()
        if (found := known[id(self.raw)]) is None:
            raise self.wrong("an anchor contains itself")
        return found

    def fields(self, *allowed: str, required: Collection[str] = ()) -> dict[str, Node]:
        found = {} if self._is_null else self.entries()
        for key, node in found.items():
            if key not in allowed:
                raise node.wrong(f"{self.key} has no key {key!r}; {_advice(key, allowed)}")
        if missing := [key for key in required if key not in found]:
            raise self.wrong(f"{self.key} needs the key {missing[0]}")
        return found

    def items(self) -> list[Node]:
        """A single value counts as a list of one."""
        if self.raw.id != "sequence":
            return [self]
        self._expect("sequence", "must be a list")
        return [Node(self.source, each, self.key, each.start_mark.line + 1) for each in self.raw.value]

    def literal(self) -> str:
        self._expect("scalar", "must be a single value")
        if self._is_null:
            raise self.wrong(f'{self.key} has no value; write "" for an empty text')
        return self._checked(self.raw.value)

    def text(self, *, secret: bool = False) -> str:
        """With variables and files filled in. A secret that is to be kept gives MASK."""
        if secret and MASK in self.literal():
            raise self.wrong(f"{MASK} is a worker's mask; write ${{env:NAME}} or ${{file:PATH}} for the secret")
        return self._checked(PLACEHOLDER.sub(lambda found: self._filled(found, secret), self.literal()))

    def number(self) -> int:
        if not re.fullmatch("[1-9][0-9]{0,8}", text := self.text()):
            raise self.wrong(f"{self.key} must be a whole number such as 1 or 12, and is {self.literal()!r}")
        return int(text)

    def choice(self, allowed: Collection[str]) -> str:
        """Case does not matter, nor do `-` and `_`."""
        if found := [each for each in allowed if _plain(each) == _plain(self.text())]:
            return found[0]
        raise self.wrong(f"{self.key} cannot be {self.literal()!r}; {_advice(self.literal(), allowed)}")

    def file(self, name: str) -> str:
        try:
            return _text_of(self.source.path.parent / name)
        except Mistake as error:
            raise self.wrong(str(error)) from None

    @property
    def _is_null(self) -> bool:
        return bool(self.raw.tag == f"{_STANDARD}null" and self.raw.value == "")

    def _checked(self, text: str) -> str:
        if _NO_TEXT.search(text):
            raise self.wrong(f"{self.key} has a character that is not text")
        return text

    def _expect(self, kind: str, otherwise: str) -> None:
        if not self.raw.tag.startswith(_STANDARD) or self.raw.tag.endswith(":binary") or "python/" in self.raw.tag:
            raise self.wrong(f"{self.key} has a YAML tag; put quotes around a value that begins with !")
        if self.raw.id != kind:
            raise self.wrong(f"{self.key} {otherwise}")

    def _merged(self) -> dict[str, Node]:
        own: dict[str, Node] = {}
        inherited: dict[str, Node] = {}
        for key, value in self.raw.value:
            with (at := Node(self.source, key, "a key", key.start_mark.line + 1)).noting():
                node = Node(self.source, value, at.literal(), at.line)
                if key.tag == f"{_STANDARD}merge":
                    for each in node.items():
                        inherited = each.entries() | inherited
                elif (first := own.setdefault(node.key, node)) is not node:
                    raise node.wrong(f"{node.key} is in line {first.line} already")
        return inherited | own

    def _filled(self, found: re.Match[str], secret: bool) -> str:
        if found["escape"]:
            return found[0][1:]
        name = found["name"]
        if found["keep"] not in (None, "|keep"):
            raise self.wrong(f"{name} can have no default value")
        if found["keep"] and not (secret and found[0] == found.string):
            raise self.wrong("|keep must be a whole password, or the whole value of a connector's setting")
        if found["source"] == "env":
            value, lack = self.source.environment.get(name), f"the environment variable {name} is not set, or empty"
            if value:  # in an ASCII locale, Python leaves UTF-8 undecoded
                value = value.encode(errors="surrogateescape").decode(errors="surrogateescape")
        else:
            is_spared = found["keep"] and not (self.source.path.parent / name).exists()
            value, lack = None if is_spared else self.file(name).rstrip("\n"), f"the file {name} is empty"
        if not value and not found["keep"]:
            raise self.wrong(lack)
        if value and secret and len(value) >= _SHORTEST_SECRET:
            self.source.secrets.add(value)
        return value or MASK


def escaped(text: str) -> str:
    """The value from which `Node.text` gives this text."""
    return PLACEHOLDER.sub(lambda found: f"${found[0]}", text)


def yaml_text(document: Mapping[str, Any]) -> str:
    import yaml  # noqa: PLC0415 - 30 ms, and only two commands need it

    def node_of(value: Any) -> Any:
        if isinstance(value, Mapping):
            return yaml.MappingNode(f"{_STANDARD}map", [(node_of(key), node_of(each)) for key, each in value.items()])
        if isinstance(value, list):
            is_short = all(isinstance(each, str) for each in value)
            return yaml.SequenceNode(f"{_STANDARD}seq", list(map(node_of, value)), flow_style=is_short)
        text = str(value)
        kind = "int" if re.fullmatch("0|-?[1-9][0-9]*", text) else "bool" if text in ("true", "false") else "str"
        is_fragile = not text.replace("\n", "").isprintable() or f"\n{text}".endswith("\n\n")  # `|+` takes empty lines
        style = '"' if is_fragile else "|" if "\n" in text else None
        return yaml.ScalarNode(_STANDARD + kind, text, style=style)

    return str(yaml.serialize(node_of(document), allow_unicode=True, width=1 << 20))


def _text_of(path: Path) -> str:
    try:
        return path.read_text("utf-8-sig")
    except OSError as error:
        raise Mistake(f"{path}: {error.strerror}") from None
    except UnicodeDecodeError:
        raise Mistake(f"{path} is not UTF-8 text; save it as UTF-8") from None


def _plain(word: str) -> str:
    return re.sub("[-_]", "", word.lower())


def _advice(word: str, allowed: Collection[str]) -> str:
    close = difflib.get_close_matches(word, allowed, 1)
    return f"did you mean {close[0]}?" if close else f"choose from {', '.join(allowed)}"
