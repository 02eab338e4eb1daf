"""Reads the settings of one topic, broker or group for `settings/table.html`. Secret values never leave this file."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from msgspec import Struct

from barnabas.client.admin import BROKER, GROUP, TOPIC, Admin, ConfigValue
from barnabas.client.errors import BrokerError
from barnabas.console.frame import Problem, Visit, listing
from barnabas.console.frame.recent import recently
from barnabas.service.masking import may_have_secret

EVERY_BROKER: Final = "default"
KINDS: Final[Mapping[str, int]] = {"topic": TOPIC, "broker": BROKER, "group": GROUP}
_NOT_SECRET: Final = re.compile(r"\.(ms|class|algorithm|iterations|length|enable|url)$")


class Owner(Struct, frozen=True):
    """A topic, broker or group that has settings, named as `barnabas config` names it."""

    kind: str
    name: str

    def __str__(self) -> str:
        return "all brokers" if self.is_every_broker else f"{self.kind} {self.name}"

    @property
    def is_every_broker(self) -> bool:
        """Whether these are the defaults for all brokers."""
        return (self.kind, self.name) == ("broker", EVERY_BROKER)

    @property
    def resource(self) -> str:
        """The name on the wire."""
        return "" if self.is_every_broker else self.name

    @property
    def source(self) -> str:
        """The source of the values that were set for this owner, and can be reset here."""
        return "broker default" if self.is_every_broker else self.kind

    async def settings(self, admin: Admin) -> list[ConfigValue]:
        """Its settings now. A secret has no value, even if the broker told it."""
        found = (await admin.describe_configs(KINDS[self.kind], [self.resource]))[self.resource]
        if isinstance(found, BrokerError):
            raise found
        return [replace(each, value=None, sensitive=True) if looks_secret(each.name) else each for each in found]


def looks_secret(setting: str) -> bool:
    """Whether the name says that the value is secret. Brokers do not describe all settings before they are set."""
    return may_have_secret(setting) and _NOT_SECRET.search(setting) is None


async def settings_of(visit: Visit, kind: str, name: str) -> dict[str, Any]:
    """The value of `settings` for the template. Settings that are not at their default come first."""
    owner = Owner(kind, name)
    found = await recently(visit, owner, owner.settings)
    if isinstance(found, Problem):
        return {"owner": owner, "problem": found}
    rows = listing(
        visit,
        found,
        sorts={
            "source": lambda each: (each.source != owner.source, each.source == "default", each.name),
            "name": lambda each: each.name,
        },
        text=lambda each: each.name,
        default="source",
    )
    return {"owner": owner, "problem": None, "rows": rows}
