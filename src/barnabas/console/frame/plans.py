"""What an action will do, and the command that does the same."""

from __future__ import annotations

import shlex
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from barnabas.console.frame.jobs import Job
from barnabas.console.settings import ClusterSettings
from barnabas.service.access.permissions import SEES_CLUSTER, Permission
from barnabas.service.masking import without_login


@dataclass(frozen=True, slots=True)
class Plan:
    """The preview shows it. The server keeps it, and runs this very object once the user agrees.

    Either `run` or `job` does the work, and returns a message. A plan with neither says that there is nothing to do.
    """

    summary: str
    command: Sequence[str] = ()
    """The words after `barnabas`, without the options that name the cluster. They must have no secret."""
    run: Callable[[], Awaitable[str | None]] | None = None
    job: Callable[[Job], Awaitable[str | None]] | None = None
    then: str = ""
    """The page to show afterwards."""
    changes: Sequence[str] = ()
    warnings: Sequence[str] = ()
    confirm: str | None = None
    """The name that the user must type, if the change destroys something."""
    template: str = ""
    """Shows more in the preview. It gets the context."""
    context: Mapping[str, Any] = field(default_factory=dict)
    stdin: str | None = None
    """What the command reads."""
    topics: Sequence[str] = ()
    groups: Sequence[str] = ()
    """The topics and groups that change, so that the next page can show them anew."""
    shown_with: Permission = SEES_CLUSTER
    """What the user needs to see the job."""
    is_editable: bool = True
    """Whether the preview may carry the form's values, for the way back."""


def about(name: str, *options: str) -> list[str]:
    """The end of a command: a name and options. A name that begins with a dash must not be taken for an option."""
    return [*options, "--", name] if name.startswith("-") else [name, *options]


def command_text(cluster: ClusterSettings, words: Sequence[str], stdin: str | None = None) -> str:
    """A line for a shell. Empty if there are no words."""
    if not words:
        return ""
    options = ["--bootstrap", cluster.bootstrap] if cluster.options is None else list(cluster.options)
    if words[0] == "schema" and cluster.registry is not None:  # these commands talk to no broker
        pairs = [pair for pair in zip(options[::2], options[1::2], strict=True) if pair[0] != "--bootstrap"]
        urls = without_login(cluster.registry["url"])
        options = [*(word for pair in pairs for word in pair), "--registry", urls]
    if words[0] == "connector" and cluster.connect is not None:
        options = ["--url", without_login(cluster.connect["url"])]
    if words[0] == "sql" and cluster.sql is not None:
        options = ["--url", without_login(cluster.sql["url"])]
    end = words.index("--") if "--" in words else len(words)
    line = " ".join(map(_quoted, ["barnabas", *words[:end], *options, *words[end:]]))
    return line if stdin is None else f"printf '%s\\n' {_quoted(stdin.removesuffix(chr(10)))} | {line}"


def _quoted(word: str) -> str:
    """A terminal would act on control characters in pasted text, even between quotes. So they become escapes."""
    if word.replace("\n", "").isprintable():
        return shlex.quote(word)
    plain = range(0x20, 0x7F)
    data = word.encode(errors="replace")
    return "$'" + "".join(chr(b) if b in plain and b not in b"'\\" else f"\\x{b:02x}" for b in data) + "'"
