"""The table of the tagged fields that Barnabas adds to Kafka's messages."""

from __future__ import annotations

from barnabas.protocol.schema import load_own_tags
from docgen import markdown

_INTRODUCTION = """\
Barnabas adds these tagged fields to Kafka's messages. Their numbers begin at 10000, far above Kafka's. A client or node
skips the tags that it does not know. A field is sent only in flexible versions, and never with its default value.

To add a field, declare it in `protocol/schema/own_tags.json`. Then run `python -m barnabas.protocol.generate` and
`make docs`. Never change the layout of a released tag, or reuse its number."""


def page() -> str:
    rows = [
        [markdown.code(place), str(tag["tag"]), markdown.code(tag["name"]), markdown.code(tag["type"]), tag["about"]]
        for place, tags in load_own_tags().items()
        for tag in tags
    ]
    table = markdown.table(["message", "tag", "field", "type", "meaning"], rows)
    return markdown.page("Private protocol tags", "protocol/schema/own_tags.json", _INTRODUCTION, table)
