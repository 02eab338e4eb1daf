"""The reference of the HTTP bridge's settings, from the classes that the bridge checks its file against."""

from __future__ import annotations

from barnabas.bridge.settings import DEFAULTS, OF_STRIMZI, BridgeSettings, HttpSettings
from barnabas.service.settings import declared_in
from barnabas.service.web.settings import WebSettings
from docgen import markdown
from docgen.markdown import code
from docgen.sql_settings import settings_table

_INTRODUCTION = """\
[`barnabas bridge`](../applications/http.md) takes these settings from its file, from `--override`, or from variables
such as `BARNABAS_BRIDGE_HTTP_PORT`. It refuses every other name, so no setting is ignored."""

_FAMILIES = [
    ["`kafka.security.`, `kafka.sasl.`, `kafka.ssl.`", "the brokers, as in [a client's file](../operate/security.md)"],
    ["`ssl.` or `listeners.https.ssl.`", "[the listener's TLS](../operate/tls.md)"],
    ["`schema.registry.ssl.`", "TLS to the registry"],
    ["`config.providers`", "values that come from other files or from the environment"],
    ["`barnabas.log.`, `http.listener`", "the log and the status pages, as for [nodes](node-settings.md)"],
]


def page() -> str:
    return markdown.page(
        "Settings of the HTTP bridge",
        "the classes in `bridge/settings.py`",
        _INTRODUCTION,
        "## The listener",
        _table(HttpSettings, WebSettings),
        "Strimzi's names for some of these work too.",
        markdown.table(["setting", "meaning"], [[code(name), meaning] for name, meaning in OF_STRIMZI.items()]),
        "## Clients and limits",
        _table(BridgeSettings),
        markdown.table(["settings that begin with", "are for"], _FAMILIES),
    )


def _table(*classes: type) -> str:
    return settings_table({each.name: (DEFAULTS[each.name], each.doc) for cls in classes for each in declared_in(cls)})
