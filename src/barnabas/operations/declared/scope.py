"""Which names a file owns, and which belong to the cluster and its services. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Final

from barnabas.client.admin import QuotaEntity
from barnabas.operations.errors import InvalidInput

DEFAULT: Final = "<default>"
"""In a quota: each user, client or address that has no quota of its own."""
SERVICE_USERS: Final = "barnabas-"
_OF_SERVICES: Final = re.compile(r"_.*|connect-(configs|offsets|status)|mm2-.*\.internal|.*\.checkpoints\.internal")
_OF_CONNECT: Final = (("config", "configs"), ("offset", "offsets"), ("status", "statuses"))
_OF_STREAMS: Final = ("-changelog", "-repartition")
_CONTEXT: Final = re.compile(r":\.[^:]*:")
_STEM: Final = re.compile(r"(.*[._-])(?:configs?|offsets?|status(?:es)?)")


@dataclass(frozen=True, slots=True)
class Scope:
    """Each pattern is a name, or a prefix with `*` after it."""

    patterns: Sequence[str] = ()
    ignored: Sequence[str] = ()

    def __contains__(self, name: str) -> bool:
        return _matches(self.patterns, name) and not _matches(self.ignored, name)

    def admits(self, name: str) -> bool:
        """Whether a file may declare this name. A file without a scope owns just what it declares."""
        return _matches(self.patterns or ["*"], name) and not _matches(self.ignored, name)

    def ignores(self, name: str) -> bool:
        return _matches(self.ignored, name)

    def meant_to_ignore(self, name: str) -> str | None:
        """The entry that would fit as a list without brackets, as a shell's pattern, or as a regular expression."""
        for entry in self.ignored:
            for part in [entry] if "=" in entry else re.split(r"[,;|\s]+", entry):  # `CN=a,O=b` is one name
                glob = re.sub(r"(?<!\\)\.[*+]", "*", part) if re.search(r"[\\^$+]", part) else part
                if fnmatchcase(name, glob.replace("\\", "").strip("^$()").removeprefix("-")):
                    return entry
            with suppress(re.error):
                if "(" in entry and re.fullmatch(entry, name):
                    return entry
        return None

    def singles_out(self, name: str) -> bool:
        return _matches([each for each in self.patterns if each != "*"], name)


def checked_pattern(pattern: str) -> str:
    if not pattern or "*" in pattern[:-1]:
        raise InvalidInput(f"{pattern!r} is neither a name nor a prefix with * after it")
    return pattern


def owner_of(entity: QuotaEntity) -> str:
    """The name that puts a quota into a scope."""
    return entity.user or entity.client_id or entity.ip or DEFAULT


def is_service_topic(name: str, topics: Collection[str]) -> bool:
    """Connect's three topics can have any name, but they nearly always share its beginning."""
    if _OF_SERVICES.fullmatch(name):
        return True
    stem = _STEM.fullmatch(name)
    return stem is not None and all(any(stem[1] + end in topics for end in ends) for ends in _OF_CONNECT)


def is_internal_topic(name: str, topics: Collection[str]) -> bool:
    """The status topic of a streams application shows itself by the application's other topics."""
    if name.endswith("-status"):
        application = name.removesuffix("status")
        if any(each.startswith(application) and each.endswith(_OF_STREAMS) for each in topics):
            return True
    return is_service_topic(name, topics) or name.endswith((*_OF_STREAMS, "ksql_processing_log"))


def is_internal_subject(name: str) -> bool:
    return is_internal_topic(topic_of(name), ())


def topic_of(subject: str) -> str:
    return re.sub("-(key|value)$", "", subject)


def qualified(subject: str, referrer: str) -> str:
    """A reference that names no context means that of the subject which has it."""
    context = _CONTEXT.match(referrer)
    return (context[0] + subject if context and not _CONTEXT.match(subject) else subject).removeprefix(":.:")


def _matches(patterns: Sequence[str], name: str) -> bool:
    return any(name.startswith(each[:-1]) if each.endswith("*") else name == each for each in patterns)
