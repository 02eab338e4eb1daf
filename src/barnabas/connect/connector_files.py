"""Reads a connector from a file: Kafka's properties, the JSON of `POST /connectors`, or just its config as JSON."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from barnabas.runtime.settings.properties import parse_properties
from barnabas.runtime.settings.repeats import adds_up, combined, overridden_lines

INITIAL_STATES: Final = ("RUNNING", "PAUSED", "STOPPED")
_STRUCTURE: Final = re.compile(r'("(?:[^"\\]|\\.)*+")(\s*+:)?|[{}\[\]]')
_NOT_TEXT: Final = re.compile(r"[\x00\ud800-\udfff]")
_COMMENT_NAMES: Final = ("_", "#", "//")
"""JSON has no comments, so tutorials repeat a name such as `_comment`."""


@dataclass(frozen=True, slots=True)
class ConnectorFile:
    config: dict[str, str] = field(repr=False)
    """With `name`, if the file has one."""
    initial_state: str | None = None
    warnings: Sequence[str] = ()
    """They name the settings that have no effect."""


def read_connector_file(path: Path) -> ConnectorFile:
    """Raises ValueError, whose text names the file and quotes none of its values."""
    try:
        text = path.read_text("utf-8-sig")
        is_json = text.lstrip().startswith(("{", "[")) or path.suffix == ".json"
        return connector_of_json(text) if is_json else _from_properties(text)
    except OSError as error:
        raise ValueError(f"{path}: {error.strerror}") from None
    except UnicodeDecodeError:
        raise ValueError(f"{path} is not UTF-8 text; save it as UTF-8") from None
    except json.JSONDecodeError as error:
        raise ValueError(f"{path}, line {error.lineno}, column {error.colno}: {error.msg}") from None
    except ValueError as error:
        raise ValueError(f"{path}: {error}") from None


def config_of_json(found: object) -> dict[str, str | None]:
    """As in Kafka, a number or a boolean stands for its text. Raises ValueError."""
    if not isinstance(found, dict):
        raise ValueError("a config must be a JSON object")
    for name, value in found.items():
        if isinstance(value, dict | list):
            raise ValueError(f"the value of {name} must be a string")
    return {name: value if isinstance(value, str | None) else json.dumps(value) for name, value in found.items()}


def connector_of_json(text: str) -> ConnectorFile:
    """Takes `{"name", "config"}` or a bare config. Raises JSONDecodeError, which has the place and quotes no value."""
    try:
        # An object stays a tuple of pairs, which shows repeated names. A number keeps its digits.
        outer = json.loads(text, object_pairs_hook=tuple, parse_int=str, parse_float=str, parse_constant=str)
    except json.JSONDecodeError as error:
        what = error.msg.removesuffix(" at").removesuffix(" starting")
        message = f"This is not JSON, which has no comments or trailing commas: {what}"
        raise json.JSONDecodeError(message, text, error.pos) from None
    except RecursionError:
        outer = None
    if not isinstance(outer, tuple):
        raise json.JSONDecodeError("Expecting an object with one connector", text, 0)
    reader = _Reader(text)
    if isinstance(dict(outer).get("config"), tuple):
        about, config = reader.wrapper(outer), reader.settings(dict(outer)["config"], 2)
    else:
        about, config = {}, reader.settings(outer, 1)
    if (name := about.get("name")) and config.setdefault("name", name) != name:
        raise reader.mistake("The connector has two different names", 1, "name")
    state = about.get("initial_state", "").upper() or None
    if state not in (None, *INITIAL_STATES):
        raise reader.mistake(f"initial_state must be one of {', '.join(INITIAL_STATES)}", 1, "initial_state")
    return ConnectorFile(config, state, list(dict.fromkeys(reader.warnings)))


class _Reader:
    def __init__(self, text: str) -> None:
        self._text: Final = text
        self.warnings: Final[list[str]] = []

    def wrapper(self, pairs: Sequence[tuple[str, Any]]) -> dict[str, str]:
        """The settings beside "config"."""
        if sum(name == "config" for name, _ in pairs) > 1:
            raise self.mistake("This setting is given twice", 1, "config")
        for name, _ in pairs:
            if name in ("tasks", "type"):
                self.warnings.append(f"`{name}` is left out, because the worker decides it.")
            elif name not in ("name", "initial_state", "config"):
                raise self.mistake('This setting belongs inside "config"', 1, name)
        return self.settings([pair for pair in pairs if pair[0] in ("name", "initial_state")], 1)

    def settings(self, pairs: Sequence[tuple[str, Any]], depth: int) -> dict[str, str]:
        texts: list[tuple[str, str]] = []
        for name, value in pairs:
            if isinstance(value, tuple | list):
                raise self.mistake('This value must be a string. A list is written "a,b"', depth, name)
            if not name.isprintable() or _NOT_TEXT.search(str(value)):
                raise self.mistake("This setting has a character that is not text", depth, name)
            if value is not None:
                texts.append((name, value if isinstance(value, str) else json.dumps(value)))
        settings, last = combined(texts), dict(pairs)
        for name, value in pairs:
            if value is None:
                self.warnings.append(f"`{name}` is null, so it is left out.")
            if value != last[name] and not adds_up(name, settings):
                if not name.startswith(_COMMENT_NAMES):
                    raise self.mistake("This setting is given twice", depth, name)
                self.warnings.append(f"Only the last {name} is kept.")
        return settings

    def mistake(self, message: str, depth: int, name: str) -> json.JSONDecodeError:
        """At the last key of this name and depth, because `json` does not say where a key is."""
        level = place = 0
        for token in _STRUCTURE.finditer(self._text):
            if not token[1]:
                level += 1 if token[0] in "{[" else -1
            elif token[2] and level == depth and json.loads(token[1]) == name:
                place = token.start()
        return json.JSONDecodeError(message, self._text, place)


def _from_properties(text: str) -> ConnectorFile:
    properties, malformed = parse_properties(text)
    if malformed:
        raise ValueError(f"line {malformed[0].line}: {malformed[0].reason}")
    config = combined((entry.name, entry.value) for entry in properties)
    return ConnectorFile(config, warnings=overridden_lines(properties))
