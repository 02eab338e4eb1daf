r"""Translates Java's regular expressions for `re`, or for the package `regex`, whose matches can time out.

Flags and classes are written out, so that neither engine's own reading of them counts. Spellings of Python and
JavaScript that Java refuses, such as `(?P<name>a)` and `[^]`, keep their meaning. All functions raise EvaluationError.
"""

from __future__ import annotations

import re
from contextlib import suppress
from functools import cache, lru_cache
from string import ascii_letters
from typing import Any, Final

from barnabas.java.errors import EvaluationError

_ESCAPE: Final = (
    r"\\(?:[pPxuNb]\{[^{}]*\}|[kg]<\w+>|u[dD][89abAB]\w\w\\u[dD][c-fC-F]\w\w|x\w\w|u\w{4}|U\w{8}|[pPc]."
    r"|0[0-3]?[0-7]{1,2}|[1-9][0-9]{0,2}|.)"
)
_OPENING: Final = r"\(\?(?:#[^)]*\)|P=\w+\)|P?<\w+>|\(\w+\)|<?[=!]|[>|]|[a-zA-Z]*(?:-[a-zA-Z]*)?[:)])?"
_COUNT: Final = r"\{(?:[0-9]+,?|,)[0-9]*\}"
_ANY: Final = r"[\s\S]"
_LINE_ENDS: Final = r"\n\r\x85\u2028\u2029"
_CLASSES: Final = {
    "d": "0-9",
    "s": r"\x20\t-\r",
    "w": "a-zA-Z0-9_",
    "h": r"\x20\t\xa0\u1680\u180e\u2000-\u200a\u202f\u205f\u3000",
    "v": r"\n-\r\x85\u2028\u2029",
}
_LINE_BREAK: Final = rf"(?:\r\n|[{_CLASSES['v']}])"
_REPEAT: Final = re.compile(f"[*+?]|{_COUNT}")
_CONTROLS: Final = dict(zip("abefnrt", "\a\b\x1b\f\n\r\t", strict=True))
_PROPERTIES: Final = {
    "Lower": "a-z",
    "Upper": "A-Z",
    "Alpha": "a-zA-Z",
    "Digit": "0-9",
    "Alnum": "a-zA-Z0-9",
    "XDigit": "0-9a-fA-F",
    "Punct": r"!-/:-@\[-`\{-\~",
    "Graph": r"!-\~",
    "Print": r"\x20-\~",
    "Blank": r"\x20\t",
    "Space": r"\x20\t-\r",
    "Cntrl": r"\x00-\x1f\x7f",
    "ASCII": r"\x00-\x7f",
    "LD": r"\p{L}\p{Nd}",
    "L1": r"\x00-\xff",
    "javaLowerCase": r"\p{Lowercase}",
    "javaUpperCase": r"\p{Uppercase}",
    "javaLetter": r"\p{L}",
    "javaDigit": r"\p{Nd}",
    "javaLetterOrDigit": r"\p{L}\p{Nd}",
    "javaAlphabetic": r"\p{Alphabetic}",
    "javaWhitespace": r"\t-\r\x1c-\x20\u1680\u2000-\u2006\u2008-\u200a\u2028\u2029\u205f\u3000",
    "javaSpaceChar": r"\p{Z}",
    "javaJavaIdentifierStart": r"\p{L}\p{Nl}\p{Sc}\p{Pc}",
    "javaJavaIdentifierPart": r"\p{L}\p{Nl}\p{Sc}\p{Pc}\p{Nd}\p{Mc}\p{Mn}",
}
"""Java's own properties, as the contents of a set."""
_MAX_ITEMS: Final = 20_000
"""`regex` writes out what must be repeated, so `(a{9999}){9999}` would take all memory."""


@lru_cache(512)
def compiled(pattern: str, *, wide: bool = False) -> re.Pattern[str]:
    r"""Needs no package, and refuses scripts and blocks. `wide`: `\w`, `\d`, `\s` and `(?i)` go beyond ASCII."""
    found: re.Pattern[str] = _compile(re, pattern, wide, False)
    return found


def compiled_with_timeouts(pattern: str, *, wide: bool = False, folds: bool = False) -> Any:
    """A pattern of the package `regex`, whose methods take a `timeout`. `folds`: `(?du)` is on, and ß folds to ss."""
    import regex  # noqa: PLC0415 - only the services' extras have it

    flags = regex.FULLCASE | regex.IGNORECASE if folds else 0  # a group's own flags do not find ß at a match's start
    return _compile(regex, pattern, wide, folds, flags=flags, cache_pattern=False)


def _compile(engine: Any, pattern: str, wide: bool, folds: bool, **options: int) -> Any:
    def unquoted(found: re.Match[str]) -> str:
        return found[0] if found[1] is None else "".join(rf"\x{{{ord(each):x}}}" for each in found[1])

    plain = re.sub(r"(?s)\\Q(.*?)(?:\\E|\Z)|\\.", unquoted, pattern)
    try:
        for nests in (True, False):
            with suppress(EOFError):
                return engine.compile(_Translator(plain, engine is re, wide, folds, nests).translate(), **options)
        reason = "unterminated character set"
    except RecursionError:
        reason = "it has too many groups inside each other"
    except (engine.error, ValueError, OverflowError) as error:
        reason = getattr(error, "msg", str(error))
    raise EvaluationError(f"{pattern!r:.200} is not a regular expression: {reason}")


class _Translator:
    """`nests`: a `[` inside a set opens another set, as in Java. Raises EOFError if a set is not closed."""

    def __init__(self, pattern: str, for_re: bool, wide: bool, folds: bool, nests: bool) -> None:
        self._pattern, self._for_re, self._wide, self._nests = pattern, for_re, wide, nests
        self._flags = {"u", "d"} if folds else {"u"} if wide else set[str]()
        self._folds = folds
        self._at = 0

    def _take(self, wanted: str) -> str:
        skipped = r"(?:\s|#[^\n\r]*)*+" if "x" in self._flags else ""
        found = re.compile(f"(?sa){skipped}({wanted})").match(self._pattern, self._at)
        self._at = found.end() if found else self._at
        return found[1] if found else ""

    def translate(self) -> str:
        parts: list[str] = []
        size = last = start = 0
        outer: list[tuple[set[str], int, int]] = []
        while token := self._take(f"{_ESCAPE}|{_OPENING}|{_COUNT}|."):
            if parts and _REPEAT.fullmatch(token):
                _keep_line_breaks_whole(parts, start if parts[-1] == ")" and token not in ("?", "{0,1}") else -1)
            if token[0] == "(" and not token.startswith("(?P="):
                flags = self._flags
                if token := self._opening(token):
                    outer.append((flags, size, len(parts)))
                elif self._take(f"[*+?]|{_COUNT}"):
                    raise ValueError("nothing to repeat")
            elif token == ")" and outer:
                self._flags, before, start = outer.pop()
                last = max(size - before, 1)
            elif token == "+" or token[0] + token[-1] == "{}":
                size += last * (1 if token == "+" else int(token[1:-1].partition(",")[0][:12] or 0))
            elif token not in ")|*?":
                token, size, last = self._atom(token), size + 1, 1
                if self._folds and token != _LINE_BREAK:
                    token = f"(?i:{token})" if self._flags >= {"i", "u"} else f"(?-i:{token})"
            parts.append(token)
        if size > _MAX_ITEMS and not self._for_re:
            raise ValueError("it repeats too much")
        return "".join(parts)

    def _opening(self, token: str) -> str:
        if flags := re.fullmatch(r"\(\?([aidmsux]*)-?([idmsux]*)([:)])", token):
            self._flags = (self._flags | set(flags[1])) - set(flags[2])
            return "(?:" if flags[3] == ":" else ""
        if re.fullmatch(r"\(\?([\w-]+[:)])?", token):
            raise ValueError(f"it may not have {token}")
        return "" if token.startswith("(?#") else re.sub(r"\?<(?=\w)", "?P<", token)

    def _atom(self, token: str) -> str:
        ends, pair, whole = (r"\n", "", "") if "d" in self._flags else (_LINE_ENDS, r"\r\n|", r"(?!(?<=\r)\n)")
        at_end = rf"(?={whole}(?:{pair}[{ends}])?\Z)"
        special = {
            ".": "(?s:.)" if "s" in self._flags else f"[^{ends}]",
            "^": rf"(?:(?<![^{ends}]){whole}(?!\Z))" if "m" in self._flags else r"\A",
            "$": rf"(?:(?![^{ends}]){whole})" if "m" in self._flags else at_end,
            r"\Z": at_end,
            r"\z": r"\Z",
            r"\B": r"(?!\b)",
            r"\R": _LINE_BREAK,
        }
        if token in special or re.fullmatch(r"\\[AbGXKmM]", token):
            return special.get(token, token)
        if re.match(r"\\[1-9]|\\[kg]<|\(", token):
            reference = f"(?P={token[3:-1]})" if token[-1] == ">" else token
            return f"(?{'i' * ('i' in self._flags)}:{reference})"
        if token == "[":
            return self._set()
        return self._class(token) or self._range(_character(token))

    def _set(self) -> str:
        is_negated = self._take(r"\^")
        if not self._nests and self._take(r"\](?![^\[]*\]|\[\])"):
            return _ANY if is_negated else "(?!)"
        sides: list[list[str]] = [[]]
        while (token := self._take(f"{_ESCAPE}|&&|.")) != "]" or sides == [[]]:
            if not token:
                raise EOFError
            if token == "&&":
                sides.append([])
            elif members := self._set() if token == "[" and self._nests else self._class(token):
                sides[-1].append(members)
            else:
                is_range = self._take(r"-(?!\]|\Z|\\[dDsSwWpP]" + (r"|\[)" if self._nests else ")"))
                end = _character(self._take(f"{_ESCAPE}|.")) if is_range else ""
                sides[-1].append(self._range(_character(token), end))
        if sides[1:] and not all(side and self._range("&") not in side for side in sides):
            if not self._wide:
                raise ValueError("&& must stand between two sets, without another &")
            sides = [[r"[\&]", *(each for side in sides for each in side)]]
        first, *others = map(_union, sides)
        both = "(?:" + "".join(f"(?={each})" for each in others) + first + ")" if others else first
        return _complement(both) if is_negated else both

    def _range(self, first: str, last: str = "") -> str:
        members = f"{re.escape(first)}-{re.escape(last)}" if last else re.escape(first)
        if self._flags >= {"i", "u"}:
            if not self._wide:
                return f"[{members}{'' if self._folds else _other_cases(first, last)}]"
            # `regex` would apply a flag that it sees at the start to the other choices too.
            return f"(?i:[{members}])" if self._for_re else f"(?:(?!(?!(?i:[{members}]))){_ANY})"
        if "i" in self._flags:
            members += "".join(each for each in ascii_letters if first <= each.swapcase() <= (last or first))
        return f"[{members}]"

    def _class(self, token: str) -> str | None:
        kind, name = token[1:2].lower(), token[2:].strip("{}")
        if kind in _CLASSES:
            members = "\\" + kind if self._wide and kind in "dsw" and "a" not in self._flags else _CLASSES[kind]
        elif kind == "p":
            members = _PROPERTIES.get(name, rf"\p{{{name}}}")
            members += r"\s" * (self._folds and name == "javaWhitespace")
            if "i" in self._flags:
                members = re.sub(r"\\p\{(Is|gc=)?L[lut]\}", r"\\p{Ll}\\p{Lu}\\p{Lt}", members)
                members = re.sub(r"(?i)\{(Is)?(Lower|Upper|Title)(case)?\}", "{Cased}", members)
                members = "a-zA-Z" if name in ("Lower", "Upper") else members
            if self._for_re:
                members = re.sub(r"\\p\{(?:Is|gc=)?(.*?)\}", lambda found: _category(found[1]), members)
        else:
            return None
        return f"[{'^' * token[1].isupper()}{members}]"


def _keep_line_breaks_whole(parts: list[str], start: int) -> None:
    r"""Java takes a repeated item with `\R` to have one way to match, unless it has other choices too."""
    item = parts[start:]
    if _LINE_BREAK in item and not any(re.fullmatch(r"[|*+?]|\{(\d*),(?!\1\})\d*\}", each) for each in item):
        parts.insert(start, "(?>")
        parts.append(")")


@cache
def _cases() -> dict[str, tuple[str, str]]:
    """Each letter's upper case, and the lower case of that. In Java, both are single characters."""
    letters = (each for each in map(chr, range(0x20000)) if each.upper() != each.lower())
    upper = {each: next(it for it in (each.upper(), each.title(), each) if len(it) == 1) for each in letters}
    return {each: (big, big.lower()[0]) for each, big in upper.items()}


@lru_cache(512)
def _other_cases(first: str, last: str) -> str:
    if not last:
        first = last = _cases().get(first, (first, first))[1]
    return "".join(each for each, (big, small) in _cases().items() if first <= big <= last or first <= small <= last)


def _is_plain(members: str) -> bool:
    return members[0] == "[" and members[1] != "^"


def _union(sets: list[str]) -> str:
    plain = "".join(each[1:-1] for each in sets if _is_plain(each))
    choices = [f"[{plain}]"] * bool(plain) + [each for each in sets if not _is_plain(each)]
    return f"(?>{'|'.join(f'(?>{each})' for each in choices)})" if choices[1:] else choices[0]


def _complement(members: str) -> str:
    return f"[^{members[1:]}" if _is_plain(members) else f"(?:(?!{members}){_ANY})"


def _character(token: str) -> str:
    kind, rest = token[1:2], token[2:].strip("{}")
    if len(token) == 1 and token != "\\":
        return token
    if kind == "u" and "\\" in rest:
        return bytes.fromhex(rest.replace(r"\u", "")).decode("utf-16-be")
    if rest and kind in "xuUc":
        return chr(ord(rest.upper()) ^ 64 if kind == "c" else int(rest, 16))
    if kind == "N":
        return token.encode().decode("unicode_escape")
    if "0" <= kind <= "9":
        return chr(int(token[1:], 8))
    if rest or (kind in ascii_letters and kind not in _CONTROLS):
        raise ValueError(f"bad escape {token}")
    return _CONTROLS.get(kind, kind)


@cache
def _category(name: str) -> str:
    """The characters of a general category of Unicode, as the contents of a set."""
    from unicodedata import category  # noqa: PLC0415 - few patterns need it

    marks = bytes(category(chr(each)).startswith(name) for each in range(0x110000)) if len(name) in (1, 2) else b""
    if 1 not in marks:
        raise ValueError(f"the class {name} is not known here")
    return "".join(rf"\U{run.start():08x}-\U{run.end() - 1:08x}" for run in re.finditer(b"\1+", marks))


def replacement_parts(pattern: re.Pattern[str], replacement: str, *, lenient: bool = False) -> list[str | int]:
    """Plain texts, and the groups of `$1` and `${name}`. `lenient`: any other `$` stands for itself."""
    parts: list[str | int] = []
    for found in re.finditer(r"(?s)\\(.)|\$([0-9]{1,9})|\$\{(\w+)\}|([^\\$]+)|.", replacement):
        escaped, digits, name, plain = found.groups("")
        # With one group, $12 is that group and then a 2.
        if length := max((n for n in range(1, len(digits) + 1) if int(digits[:n]) <= pattern.groups), default=0):
            parts += [int(digits[:length]), digits[length:]]
        elif name in pattern.groupindex:
            parts.append(pattern.groupindex[name])
        elif plain or escaped or (lenient and found[0] == "$"):
            parts.append(escaped or found[0])
        else:
            raise EvaluationError(f"the pattern has no group for {found[0][:100]} in the replacement")
    return parts


def template(pattern: re.Pattern[str], replacement: str, *, lenient: bool = False) -> str:
    """The replacement for the pattern's method `sub`."""
    parts = replacement_parts(pattern, replacement, lenient=lenient)
    return "".join(each.replace("\\", r"\\") if isinstance(each, str) else rf"\g<{each}>" for each in parts)
