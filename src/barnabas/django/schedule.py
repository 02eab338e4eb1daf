"""The option `periodic`, and when each of its tasks is due. No I/O."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from math import inf
from typing import Any, Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from cronsim import CronSim, CronSimError
from django.conf import settings
from django.utils.json import normalize_json

from barnabas.client import ConfigurationError
from barnabas.client.arguments import rules
from barnabas.client.settings import settings_of


class Schedule:
    """One entry of the option. Times are seconds since 1970."""

    @settings_of("a periodic task")
    def __init__(
        self,
        name: str,
        /,
        *,
        task: str | None = None,
        every: float | timedelta | None = None,
        cron: str | None = None,
        zone: str | None = None,
        args: Sequence[Any] = (),
        kwargs: Mapping[str, Any] | None = None,
    ) -> None:
        self.name: Final = name
        self.task: Final = rules.text(task, "task")
        if (every is None) == (cron is None):
            raise ConfigurationError("give either 'every' or 'cron'")
        self._every: Final = None if every is None else rules.positive_seconds(every, "every")
        if self._every is not None and (self._every == inf or self._every % 1 or zone is not None):
            raise ConfigurationError("'every' takes whole seconds, and no 'zone'")
        self._cron: Final = None if cron is None else rules.text(cron, "cron")
        try:
            self._zone: Final = ZoneInfo(rules.text(zone or settings.TIME_ZONE, "zone"))
            self.next_after(0)
        except (ZoneInfoNotFoundError, ValueError):
            raise rules.wrong(zone, "zone", "the name of a time zone, such as 'Europe/Berlin'") from None
        except (CronSimError, StopIteration) as error:
            raise ConfigurationError(f"cron={cron!r}: {str(error) or 'it matches no day'}") from None
        if not isinstance(args, list | tuple) or not isinstance(kwargs or {}, Mapping):
            raise ConfigurationError("'args' is a list, and 'kwargs' a dict")
        try:
            self.args: Final[list[Any]] = normalize_json(args)
            self.kwargs: Final[dict[str, Any]] = normalize_json(kwargs or {})
        except (TypeError, ValueError) as error:
            raise ConfigurationError(f"the arguments are not JSON: {error}") from None

    def next_after(self, now: float) -> int:
        """An interval counts from 1970, so that all workers agree."""
        if self._cron is None:
            assert self._every is not None
            return int((now // self._every + 1) * self._every)
        times = CronSim(self._cron, datetime.fromtimestamp(now, self._zone))
        # In an hour that is repeated, the first time may be the one of the earlier hour.
        return next(int(time.timestamp()) for time in times if time.timestamp() > now)

    def key(self, *parts: object) -> str:
        """32 hex digits. Other times make another schedule, which has missed nothing."""
        times = self._every or (self._cron, self._zone.key)
        return hashlib.sha256(repr((self.name, times, *parts)).encode()).hexdigest()[:32]


def schedules_of(option: Any) -> list[Schedule]:
    """Raises ConfigurationError, which names the entry."""
    if not isinstance(option, Mapping):
        raise rules.wrong(option, "periodic", "a dict with a name for each periodic task")
    schedules = []
    for name, entry in option.items():
        if not isinstance(entry, Mapping):
            raise rules.wrong(entry, f"periodic[{name!r}]", "a dict with 'task', and 'every' or 'cron'")
        try:
            schedules.append(Schedule(str(name), **entry))
        except ConfigurationError as error:
            raise ConfigurationError(f"periodic[{name!r}]: {error}") from None
    return schedules
