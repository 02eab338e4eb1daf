"""Words a notification, and encodes it for Slack, for ntfy, or as plain JSON. Pure."""

from __future__ import annotations

import html
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

import msgspec

from barnabas.operations.doctor.causes import Cause
from barnabas.operations.doctor.finding import Finding, Severity
from barnabas.operations.notify.rules import Posted
from barnabas.operations.wording import counted, listed

_MAX_TEXT_BYTES: Final = 3500
"""Above 4,096 bytes ntfy makes an attachment of a message, and Slack splits one."""
_MAX_LINE: Final = 700
_URL_SECRETS: Final = re.compile(r"(?<=://)[^/\s]*@|(?<=\w)\?\w+=\S+")
"""A URL's credentials and its query. Errors of buckets and mirrors may quote one."""


@dataclass(frozen=True, slots=True)
class Message:
    """`host` is the sender. A message without findings is a test."""

    cluster: str
    host: str
    begun: Sequence[Cause] = ()
    ended: Sequence[Posted] = ()

    @property
    def title(self) -> str:
        counts = {"new problem": len(self.begun), "resolved problem": len(self.ended)}
        news = " and ".join(counted(count, noun) for noun, count in counts.items() if count)
        hosts = [*(cause.finding.host for cause in self.begun), *(each.host for each in self.ended)]
        place = f" on {listed(sorted(set(hosts)), most=3)}" if hosts and all(hosts) else ""
        return _clean(f"Barnabas: {news or 'a test of notifications'}{place}")

    @property
    def text(self) -> str:
        parts, shown = list(self._parts()), list[str]()
        for part in parts:
            if shown and len("\n\n".join([*shown, part]).encode()) > _MAX_TEXT_BYTES:
                shown.append(f"And {len(parts) - len(shown)} more. `barnabas doctor` shows all current problems.")
                break
            shown.append(part)
        return "\n\n".join([*shown, _clean(f"Sent by {self.host}.")])

    def _parts(self) -> Iterator[str]:
        for cause in self.begun:
            finding = cause.finding
            lines = [f"{cause.severity.value}: {_named(finding)}: {finding.problem}", f"why: {finding.why}"]
            lines += [f"do: {finding.advice}", *(f"so: {each}" for each in cause.summary()[:2])]
            yield "\n".join(map(_clean, lines))
        for each in self.ended:
            yield _clean(f"resolved: {_named(each)}: {each.check}")


def _named(finding: Finding | Posted) -> str:
    return f"{finding.entity} on {finding.host}" if finding.host else finding.entity


def encode(message: Message, webhook_format: str) -> tuple[list[tuple[str, str]], bytes]:
    """The headers and the body of the request."""
    if webhook_format == "ntfy":
        is_urgent = any(cause.severity is Severity.ERROR for cause in message.begun)
        title = message.title.encode("ascii", "replace").decode()
        headers = [("Title", title), ("Priority", "high" if is_urgent else "default")]
        return [*headers, ("Content-Type", "text/plain; charset=utf-8")], message.text.encode()
    # Chat servers that imitate Slack read `text` too. There, a name such as <!channel> would be markup.
    body: dict[str, object] = {"text": html.escape(f"{message.title}\n\n{message.text}", quote=False)}
    if webhook_format == "json":
        body |= {"cluster": message.cluster, "host": message.host, "findings": list(_findings(message))}
    return [("Content-Type", "application/json")], msgspec.json.encode(body)


def _findings(message: Message) -> Iterator[dict[str, str]]:
    names = ("code", "check", "entity", "host")
    for cause in message.begun:
        texts = {name: _clean(getattr(cause.finding, name)) for name in (*names, "problem", "why", "advice")}
        yield {"status": "firing", "severity": cause.severity.value, **texts}
    for each in message.ended:
        yield {"status": "resolved", **{name: _clean(getattr(each, name)) for name in names}}


def _clean(line: str) -> str:
    """A group's name may have any characters, but must not add lines of its own."""
    line = _URL_SECRETS.sub("", "".join(each if each.isprintable() else " " for each in line))
    return line if len(line) <= _MAX_LINE else f"{line[:_MAX_LINE]}..."
