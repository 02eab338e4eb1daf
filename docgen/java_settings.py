"""The settings of Java's connectors that ours do not carry out."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import groupby

from barnabas.connect.api.lacks import Lack
from barnabas.connect.runtime.builtin import SINKS, SOURCES
from barnabas.connect.runtime.common_settings import CommonSettings
from barnabas.connect.runtime.plugins import Plugins
from docgen import markdown

_INTRODUCTION = """\
A connector carries out the settings on [its page](../connect/index.md). Java's connectors also have these.
A harmless one is accepted, and [the log names it](connect.md#settings-without-effect). A refused one would
change the result, so it may only have the value in brackets, or else be empty. Any other name is refused too."""


def page() -> str:
    plugins = Plugins()
    classes = {markdown.code(each.name): plugins.load(each.name).settings_class for each in (*SOURCES, *SINKS)}
    parts = []
    for title, settings in ({"Every connector": CommonSettings} | classes).items():
        if lacks := settings._lacks:
            parts += [f"## {title}", _table(lacks)]
    source = "the files `java_settings.py` in `connect/connectors/`"
    return markdown.page("Settings of Java's connectors", source, _INTRODUCTION, *parts)


def _table(lacks: Iterable[Lack]) -> str:
    groups = groupby(lacks, lambda lack: ("harmless" if lack.accepted is None else "refused", lack.why))
    return markdown.table(["settings", "class", "why"], [[", ".join(map(_name, group)), *key] for key, group in groups])


def _name(lack: Lack) -> str:
    values = " or ".join(lack.accepted or ())
    return markdown.code(lack.name) + (f" ({values})" if values else "")
