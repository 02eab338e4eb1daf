"""Checks the names in a change of brokers' settings. Brokers accept any name, so a typo would silently do nothing."""

from __future__ import annotations

from collections.abc import Mapping
from difflib import get_close_matches
from typing import Final

from barnabas.client.admin import BROKER, Admin
from barnabas.client.errors import BrokerError
from barnabas.operations.errors import InvalidInput
from barnabas.operations.events import Notice, Report
from barnabas.operations.reassignment.throttles import RATES
from barnabas.runtime.settings.definitions import node_definitions

_DISK_RATE: Final = "replica.alter.log.dirs.io.max.bytes.per.second"
_OF_LISTENER: Final = "listener.name."
"""The prefix of per-listener settings, with any listener name. Brokers do not list these settings."""


async def check_broker_settings(admin: Admin, changes: Mapping[str, str | None], report: Report) -> None:
    """Raise InvalidInput if an unknown setting gets a value, and warn of a setting without effect."""
    brokers = [str(each.node.id) for each in (await admin.describe_cluster()).brokers if not each.fenced]
    described = (await admin.describe_configs(BROKER, brokers[:1])).values()
    notes = {value.name: value.note for values in described if not isinstance(values, BrokerError) for value in values}
    if not notes:
        return
    known = {*notes, *RATES, _DISK_RATE, *node_definitions()}  # brokers list some settings only once they are set
    for name in (name for name, value in changes.items() if value is not None):
        if name not in known and not name.startswith(_OF_LISTENER):
            near = get_close_matches(name, known, 1)
            raise InvalidInput(f"brokers have no setting {name}" + (f"; did you mean {near[0]}?" if near else ""))
        if (note := notes.get(name) or "").startswith("Has no effect"):
            report(Notice(f"{name}: {note}"))
