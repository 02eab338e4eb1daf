"""The `backup.` settings in the file of `barnabas backup scheduled`. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from barnabas.operations.errors import InvalidInput
from barnabas.operations.notation import parse_duration
from barnabas.service.settings import read_section, setting

URL: Final = "backup.url"
KEEP: Final = "backup.keep"
METADATA_DIR: Final = "backup.metadata.dir"
DEFAULT_KEEP: Final = "30d"
_INTERVAL: Final = "backup.interval"
_EXCLUDE: Final = "backup.exclude.topics"


@dataclass(frozen=True, slots=True)
class _Declared:
    url: str = setting("A bucket, or a folder by its whole path.", default="", name=URL)
    keep: str | None = setting("How long points stay, or forever.", default=None, name=KEEP)
    interval: str | None = setting("How often the timer starts a run.", default=None, name=_INTERVAL)
    metadata_dir: str | None = setting("The controller's log directories.", default=None, name=METADATA_DIR)
    excluded: tuple[str, ...] = setting("The topics to leave out.", default=(), name=_EXCLUDE)
    bucket: dict[str, str] = setting("Its options.", default={}, name="backup.bucket", secret=True)  # noqa: RUF009


@dataclass(frozen=True, slots=True)
class BackupSettings:
    """`interval_ms` is how often the timer starts a run. `keep_ms` is None to keep all points."""

    url: str
    keep_ms: int | None
    interval_ms: int
    metadata_dir: str | None
    excluded: re.Pattern[str] | None
    bucket_options: Mapping[str, str] = field(repr=False)


def parse_settings(values: Mapping[str, str]) -> BackupSettings:
    """Raises InvalidInput."""
    try:
        given = _Declared(**read_section(_Declared, "backup.", values))
    except ValueError as error:
        raise InvalidInput(str(error)) from None
    if "://" not in given.url and not given.url.startswith("/"):
        raise InvalidInput(f"{URL} must name a bucket, as in s3://bucket/prefix, or a folder by its whole path")
    if not (interval_ms := parse_duration(given.interval or "1h", _INTERVAL)):
        raise InvalidInput(f"{_INTERVAL} must be longer than 0")
    return BackupSettings(
        given.url,
        None if given.keep == "forever" else parse_duration(given.keep or DEFAULT_KEEP, KEEP),
        interval_ms,
        given.metadata_dir,
        parse_patterns(given.excluded, _EXCLUDE),
        {name: value for name, value in given.bucket.items() if value},
    )


def parse_patterns(texts: Sequence[str], option: str) -> re.Pattern[str] | None:
    """One regular expression that matches what any of them matches. Raises InvalidInput."""
    try:
        return re.compile("|".join(f"(?:{text})" for text in texts)) if texts else None
    except re.error as error:
        raise InvalidInput(f"{option} needs regular expressions, such as 'logs-.*': {error.msg}") from None
