"""Reaches the worker as the user who asks, and hides the secrets in what it answers."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from typing import Any, Final

from barnabas.client.errors import AuthenticationFailed
from barnabas.connect.client import ConnectClient, WorkerError
from barnabas.console.frame import Problem, Visit

MASK: Final = "[hidden]"
_WORDS: Final = (
    r"password|passwd|pwd|passphrase|secret|token|credentials?|authorization|signature|jaas(?:\.config)?|user\.info"
    r"|(?:secret|access|api|private|account|keystore)[._-]?key|key\.pem"
)
_SECRET_NAME: Final = re.compile(_WORDS, re.I)
_SECRET_END: Final = re.compile(rf"(?:{_WORDS})$", re.I)
_SECRET_IN_TEXT: Final = (
    re.compile(r"(://)([^\s/:@]*:(?:(?!://)\S)+)(?=@)"),
    re.compile(r"(jdbc:oracle:\w+:)([^\s/@]+/\S+)(?=@)"),
    re.compile(rf"((?:{_WORDS}|sig)=)([^&;\s]+)", re.I),
    re.compile(r"((?:authorization|api-?key|token):[ \t]*)([^\r\n,|]+)", re.I),
)
"""The second group is the secret: a URL's login, Oracle's, a parameter, or a header's value."""
_SHORTEST: Final = 3


async def worker_of(visit: Visit) -> ConnectClient:
    """With logins, the worker must judge each user itself: a connector runs with the worker's permissions."""
    given, credentials = visit.cluster.connect, visit.link.credentials
    if given is None:
        raise Problem("This console knows no Connect worker.", 404, "Start it with `--connect URL`.")
    client = ConnectClient(**given, timeout=visit.cluster.timeout)
    if credentials is None:
        return client
    arguments: dict[str, Any] = {"tls": given.get("tls"), "timeout": visit.cluster.timeout}
    try:
        await ConnectClient(client.url, **arguments).ask("GET", "connectors")
    except AuthenticationFailed:
        return ConnectClient(client.url, login=f"{credentials.user}:{credentials.password}", **arguments)
    advice = "Every user of this console could use the worker's permissions. Give it `barnabas.http.users.file`."
    raise Problem("The Connect worker has no login.", 403, advice)


async def definitions_of(worker: ConnectClient, connector_class: str) -> list[Any]:
    """The settings of a class. There are none if the worker lacks it."""
    try:
        return list(await worker.definitions(connector_class))
    except WorkerError as error:
        if error.status == 404:
            return []
        raise


def secret_names(definitions: Collection[Any], config: Mapping[str, str]) -> set[str]:
    """Names count too: a class does not define every setting, and may give a password the type STRING."""
    kinds = {each["name"]: each["type"] for each in definitions}
    guessed = {name for name in config if name not in kinds and _SECRET_NAME.search(name)}
    guessed |= {name for name, kind in kinds.items() if kind == "STRING" and _SECRET_END.search(name)}
    return guessed | {name for name, kind in kinds.items() if kind == "PASSWORD"}


def masked(config: Mapping[str, str], secrets: Collection[str]) -> dict[str, str]:
    """Java's workers answer with the passwords."""
    return {name: MASK if name in secrets else _masked(value or "") for name, value in config.items()}


def _masked(text: str) -> str:
    for pattern in _SECRET_IN_TEXT:
        text = pattern.sub(lambda found: found[1] + MASK, text)
    return text


def scrubbed(text: str, config: Mapping[str, str], secrets: Collection[str]) -> str:
    """A trace or a complaint of Java's worker may quote a setting, such as a URL with its password."""
    found = {value for name, value in config.items() if name in secrets and value}
    found |= {
        each[2] for value in config.values() for pattern in _SECRET_IN_TEXT for each in pattern.finditer(value or "")
    }
    found |= {secret.partition(":")[2] for secret in found}
    for secret in sorted(found, key=len, reverse=True):
        if len(secret) >= _SHORTEST:
            text = text.replace(secret, MASK)
    return text
