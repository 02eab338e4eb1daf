"""Keeps new replicas away from a broker (`cordoned.log.dirs`, KIP-1066), or allows them again."""

from __future__ import annotations

from typing import Final

from barnabas.client.admin import BROKER, Admin, ConfigValue
from barnabas.client.errors import BrokerError

SETTING: Final = "cordoned.log.dirs"
_EVERY_DIRECTORY: Final = "*"
_OF_THIS_BROKER: Final = "broker"
"""The source of a value that `cordon` has set. A value from the broker's file can be overridden, but not deleted."""


async def cordon(admin: Admin, broker: int) -> None:
    """From now on the broker gets no new replicas."""
    await _set(admin, broker, _EVERY_DIRECTORY)


async def is_cordoned(admin: Admin, broker: int) -> bool:
    """Whether any of the broker's directories is cordoned."""
    return await _cordon_of(admin, broker) is not None


async def uncordon(admin: Admin, broker: int) -> bool:
    """Let the broker get new replicas again. Returns False if it was not cordoned."""
    setting = await _cordon_of(admin, broker)
    if setting is not None:
        await _set(admin, broker, None if setting.source == _OF_THIS_BROKER else "")
    return setting is not None


async def _cordon_of(admin: Admin, broker: int) -> ConfigValue | None:
    described = (await admin.describe_configs(BROKER, [str(broker)]))[str(broker)]
    if isinstance(described, BrokerError):
        raise described
    return next((each for each in described if each.name == SETTING and each.value), None)


async def _set(admin: Admin, broker: int, value: str | None) -> None:
    error = (await admin.alter_configs(BROKER, {str(broker): {SETTING: value}}))[str(broker)]
    if error is not None:
        raise error
