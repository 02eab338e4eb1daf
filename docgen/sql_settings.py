"""The reference of an SQL server's settings, from the tables that the server checks its file against."""

from __future__ import annotations

from collections.abc import Mapping

from barnabas.service.settings import declared_in
from barnabas.service.web.settings import WebSettings
from barnabas.sql import properties
from barnabas.sql.engine import settings as engine
from barnabas.sql.rest import settings as rest
from docgen import markdown
from docgen.markdown import code

_INTRODUCTION = """\
[`barnabas sql server`](../sql/server.md) takes these settings from its file or from `--override`. They
have ksqlDB's names where ksqlDB has them. The server refuses every other name, so no setting is ignored."""

_FAMILIES = [
    ["`security.`, `sasl.`, `ssl.`", "the server's clients, as in [a client's file](../operate/security.md)"],
    ["`listeners.https.ssl.`", "[the listener's TLS](../operate/tls.md). Without them, it uses the `ssl.` settings"],
    ["`ksql.schema.registry.ssl.`, `ksql.connect.ssl.`", "TLS to the registry, and to the Connect worker"],
    ["`config.providers`", "values that come from other files or from the environment"],
    ["`barnabas.log.`, `http.listener`", "the log and the status pages, as for [nodes](node-settings.md)"],
]


def page() -> str:
    of_queries = [
        [code(name), _default(each.default), "yes" if each.in_session else "", each.meaning]
        for name, each in engine.SETTINGS.items()
    ]
    of_api = [*declared_in(rest.RestSettings), *declared_in(WebSettings)]
    fixed = [[code(name), f"it can only be {code(value)}"] for name, value in properties.ALWAYS.items()]
    return markdown.page(
        "Settings of SQL servers",
        "the tables in `sql/properties.py`, `sql/rest/settings.py` and `sql/engine/settings.py`",
        _INTRODUCTION,
        "## The REST API",
        settings_table({each.name: (rest.DEFAULTS[each.name], each.doc) for each in of_api}),
        f"With a login, any host name is allowed by default. For `{rest.INSERTS}`, the size limit is for each line.",
        "## Connections",
        settings_table(properties.CONNECTIONS),
        markdown.table(["settings that begin with", "are for"], _FAMILIES),
        "## Statements and queries",
        "You may leave out `ksql.streams.` at the start of a name. The column SET marks the settings that a request\n"
        "or a shell may override for its own statements.",
        markdown.table(["setting", "default", "SET", "meaning"], of_queries),
        "## Settings of ksqlDB that do not apply",
        markdown.table(["setting", "why"], [*fixed, *([code(name), why] for name, why in properties.REFUSED.items())]),
    )


def settings_table(settings: Mapping[str, tuple[str, str]]) -> str:
    rows = [[code(name), _default(default), meaning] for name, (default, meaning) in settings.items()]
    return markdown.table(["setting", "default", "meaning"], rows)


def _default(text: str) -> str:
    return code(text) if text else ""
