r"""Corrects the Protobuf files that Apicurio's serializer sends.

It writes them with the Wire library. Protobuf's own compiler rejects the forms on the left:

repeated .shop.Order.PricesEntry prices = 3;    map<string, double> prices = 3;
option php_namespace = "Shop\Orders";           option php_namespace = "Shop\\Orders";
reserved 4 to 3;                                reserved 4 to 4;    only in an enum, whose last number is one too low
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final

_HEAD: Final = "// Proto schema formatted by Wire, do not edit."
_OPTION: Final = re.compile(r'^( *option [\w.()]+ = ")(.*)(";)$', re.MULTILINE)
_TYPE_OR_RANGE: Final = re.compile(r"^( *)(?:(message|enum) \w+ \{|reserved (\d+) to (\d+);)$", re.MULTILINE)
_PACKAGE: Final = re.compile(r"^package ([\w.]+);$", re.MULTILINE)
_MESSAGE: Final = re.compile(
    r"^( *)message (\w+) \{\n(?: *option map_entry = true;\s+(\S+) key = 1;\s+(\S+) value = 2;\s+\}\n)?", re.MULTILINE
)
_REPEATED: Final = re.compile(r"^( *)repeated (\.[\w.]+) ", re.MULTILINE)


def valid(text: str) -> str:
    """The text as the compiler takes it. Texts that Wire did not write stay as they are."""
    if not text.startswith(_HEAD):
        return text
    text = _OPTION.sub(lambda found: found[1] + re.sub(r'(["\\])', r"\\\1", found[2]) + found[3], text)
    return _with_maps(_TYPE_OR_RANGE.sub(_with_last_number(), text))


def _with_last_number() -> Callable[[re.Match[str]], str]:
    kinds: dict[int, str] = {}
    """The kinds of the types that enclose a line, by their indentation."""

    def replace(found: re.Match[str]) -> str:
        indent, kind, first, last = found.groups()
        if kind:
            kinds[len(indent)] = kind
        elif kinds.get(len(indent) - 2) == "enum":
            return f"{indent}reserved {first} to {int(last) + 1};"
        return found[0]

    return replace


def _with_maps(text: str) -> str:
    """Write maps as `map<...>` fields, not as repeated entries with a separate entry message."""
    package = _PACKAGE.findall(text)
    outer: list[str] = []
    maps: dict[str, str] = {}

    def without_entry(found: re.Match[str]) -> str:
        indent, name, key, value = found.groups()
        outer[len(indent) // 2 :] = [name]
        if key is None:
            return found[0]
        maps[".".join(["", *package, *outer])] = f"map<{key}, {value}>"
        return ""

    text = _MESSAGE.sub(without_entry, text)
    return _REPEATED.sub(lambda found: f"{found[1]}{maps[found[2]]} " if found[2] in maps else found[0], text)
