"""Whether a new schema may follow an old one, in one word, for tables of pairs."""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import cache
from typing import Any

from barnabas.registry.compatibility import Parsed, incompatibilities
from barnabas.registry.records import Schema

Parse = Callable[[Schema, dict[str, str], bool], Parsed]
_WORDS = {(True, True): "both", (True, False): "backward", (False, True): "forward", (False, False): "none"}


@cache
def _parsed(parse: Parse, kind: str, text: str) -> Parsed:
    return parse(Schema(text, kind), {}, False)


def word(backward: bool, forward: bool) -> str:
    """`both`, `backward`, `forward` or `none`."""
    return _WORDS[backward, forward]


def verdict(parse: Parse, kind: str, old: Any, new: Any) -> str:
    """`both` if consumers with either schema can read what was written with the other. `backward`: only the new one can
    read old data. `forward`: only the old one can read new data.
    """

    before, after = (_parsed(parse, kind, each if kind == "PROTOBUF" else json.dumps(each)) for each in (old, new))

    def fits(level: str) -> bool:
        return not incompatibilities(level, after, [(1, lambda: before)])

    backward, forward = fits("BACKWARD"), fits("FORWARD")
    assert fits("FULL") == (backward and forward)
    assert fits("NONE")
    return word(backward, forward)
