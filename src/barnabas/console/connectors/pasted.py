"""Finds a connector's JSON in what a person has pasted. No message quotes a value, which may be a secret. No I/O."""

from __future__ import annotations

import json
import re
from typing import Final
from urllib.parse import unquote

from barnabas.connect.connector_files import ConnectorFile, connector_of_json

_CURL: Final = re.compile(r"\s*+(?:\$ )?curl\s")
_CURL_BODY: Final = re.compile(r"(?:-d|--data(?:-raw|-binary)?)[\s\\]*+'(\s*+\{[^']*+)'(?!\S)")
_CURL_NAME: Final = re.compile(r"/connectors/([\w.%-]+)/config\b")


def read_pasted(text: str) -> ConnectorFile:
    """Takes the JSON alone, or in a command of curl. Raises JSONDecodeError."""
    text, name = _out_of_curl(text) if _CURL.match(text) else (text, None)
    found = connector_of_json(text)
    if name and found.config.setdefault("name", name) != name:
        raise json.JSONDecodeError("The URL and the JSON give the connector two different names", text, 0)
    if not found.config.get("connector.class"):
        raise json.JSONDecodeError("connector.class is missing", text, 0)
    return found


def _out_of_curl(text: str) -> tuple[str, str | None]:
    """Only between single quotes does a shell leave the JSON as it is."""
    match list(_CURL_BODY.finditer(text)):
        case [body] if not re.search(r"\bcurl\s", text[body.end() :]):
            name = _CURL_NAME.search(text[: body.start()] + text[body.end() :])
            blank = re.sub(".", " ", text[: body.start(1)])  # so that a mistake keeps its line and column
            return blank + body[1], unquote(name[1]) if name else None
    raise json.JSONDecodeError("Expecting one command with -d '{…}'. Paste only its JSON", text, 0)
