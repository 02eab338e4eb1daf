"""The `backup.` settings of `barnabas backup scheduled`, and the options of `backup run` that mean the same. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from barnabas.operations.errors import InvalidInput
from barnabas.operations.notation import parse_age, parse_duration
from barnabas.service.settings import read_section, setting

URL: Final = "backup.url"
KEEP: Final = "backup.keep"
METADATA_DIR: Final = "backup.metadata.dir"
DEFAULT_KEEP: Final = "30d"
_INTERVAL: Final = "backup.interval"
_EXCLUDE: Final = "backup.exclude.topics"
_VERIFY: Final = "backup.verify.within"
_PATTERN: Final = re.compile(r"(?:\{[0-9,]*\}|\[[^\]]*\]|[^,])+")
"""The commas of `a{1,3}` and `[a,b]` belong to the regular expression."""
_WILDCARD: Final = re.compile(r"(?<!\.)\*")


@dataclass(frozen=True, slots=True)
class _Declared:
    url: str = setting("A bucket, or a folder by its whole path.", default="", name=URL)
    keep: str | None = setting("How long points stay, or forever.", default=None, name=KEEP)
    interval: str | None = setting("How often the timer starts a run.", default=None, name=_INTERVAL)
    metadata_dir: str | None = setting("The controller's log directories.", default=None, name=METADATA_DIR)
    excluded: str = setting("The topics to leave out.", default="", name=_EXCLUDE)
    verify: str | None = setting("The time in which runs verify all chunks, or never.", default=None, name=_VERIFY)
    bucket: dict[str, str] = setting("Its options.", default={}, name="backup.bucket", secret=True)  # noqa: RUF009


@dataclass(frozen=True, slots=True)
class BackupSettings:
    """`interval_ms` is how often the timer starts a run. `keep_ms` is None to keep all points."""

    url: str
    keep_ms: int | None
    interval_ms: int
    metadata_dir: str | None
    exclusions: Sequence[str]
    verify_within_runs: int | None
    bucket_options: Mapping[str, str] = field(repr=False)

    @property
    def excluded(self) -> re.Pattern[str] | None:
        return any_of(self.exclusions)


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
        parse_keep(given.keep or DEFAULT_KEEP, KEEP),
        interval_ms,
        given.metadata_dir,
        parse_patterns([given.excluded], _EXCLUDE),
        None if given.verify == "never" else max(1, parse_age(given.verify or "7d", _VERIFY) // interval_ms),
        {name: value for name, value in given.bucket.items() if value},
    )


def parse_keep(text: str, option: str) -> int | None:
    """Milliseconds, or None to keep all points. Raises InvalidInput."""
    return None if text == "forever" else parse_age(text, option)


def parse_patterns(texts: Sequence[str], option: str) -> tuple[str, ...]:
    """The regular expressions in lists with commas. Raises InvalidInput."""
    patterns = tuple(each.strip() for text in texts for each in _PATTERN.findall(text) if each.strip())
    for each in patterns:
        if re.fullmatch(r"[\w.*-]+", each) and (meant := _WILDCARD.sub(".*", each)) != each:
            raise InvalidInput(f"{option} needs regular expressions: write {meant!r} for {each!r}")
    try:
        any_of(patterns)
        for each in patterns:
            re.compile(each)
    except re.error as error:
        raise InvalidInput(f"{option} needs regular expressions, such as 'logs-.*': {error.msg}") from None
    return patterns


def any_of(patterns: Sequence[str]) -> re.Pattern[str] | None:
    """One regular expression that matches what any of them matches."""
    return re.compile("|".join(f"(?:{each})" for each in patterns)) if patterns else None
