"""Finds, checks, creates and deletes the connectors of copies, through a worker's REST API.

The sink is created first and deleted last. So a source, whose slot holds back its server's log, is never left alone.
"""

from __future__ import annotations

import re
import secrets
from dataclasses import dataclass
from typing import Any, Final

from barnabas.cli.copy.addresses import Side, is_secret
from barnabas.cli.copy.connectors import Config, CopyPlan, connector_name, part_of, slot_name, topics_of
from barnabas.cli.failures import CommandError
from barnabas.connect.client import ConnectClient, WorkerError

SIDES: Final[tuple[Side, ...]] = ("source", "target")


@dataclass(frozen=True)
class Found:
    name: str
    mark: str
    parts: dict[Side, Any]
    """The `info` and `status` of each connector that exists."""

    def connector(self, side: Side) -> str:
        return connector_name(self.name, self.mark, side)

    @property
    def topics(self) -> str:
        return f"{topics_of(self.name, self.mark)}."


def new_mark() -> str:
    return secrets.token_hex(4)


def copies_among(connectors: dict[str, Any]) -> dict[str, Found]:
    found: dict[str, Found] = {}
    for connector, part in sorted(connectors.items()):  # a sink comes before its source
        if {"info", "status"} <= part.keys() and (known := part_of(connector, part["info"]["config"])):
            name, mark, side = known
            if found.setdefault(name, Found(name, mark, {})).mark == mark:
                found[name].parts[side] = part
    return found


async def find(client: ConnectClient, name: str) -> Found:
    if (found := copies_among(await client.connectors()).get(name)) is None:
        raise CommandError(f"there is no copy {name}; `barnabas copy list` shows all")
    return found


async def create(client: ConnectClient, copy: CopyPlan) -> bool:
    """Creates the connectors that are missing. Returns whether any was."""
    connectors = await client.connectors()
    found = copies_among(connectors).get(copy.name) or Found(copy.name, new_mark(), {})
    configs = copy.connectors(found.mark)
    for side, config in configs.items():
        if side not in found.parts and config["name"] in connectors:
            raise CommandError(f"the connector {config['name']} is not a part of this copy; give the copy another name")
        if side in found.parts and (others := _differing(found.parts[side]["info"]["config"], config)):
            raise CommandError(
                f"the copy {copy.name} exists with another {', '.join(others)}. "
                f"Delete it first, or change it with `barnabas connector alter {config['name']}`"
            )
    missing: list[Side] = [side for side in SIDES if side not in found.parts]
    lacks = [f"  {side}: {lack}" for side in missing for lack in await _lacks(client, copy, configs[side])]
    if lacks:
        raise CommandError("\n".join(["nothing was created. Mend this, and repeat the command:", *lacks]))
    for side in reversed(missing):
        try:
            await client.create(configs[side]["name"], configs[side])
        except WorkerError as error:
            raise CommandError(
                f"the connector {configs[side]['name']} was not created: {error}\n"
                "Repeat the command to complete the copy"
            ) from None
    return bool(missing)


def _differing(stored: dict[str, str | None], wanted: Config) -> list[str]:
    """The worker does not show secrets."""
    names = (it for it in stored.keys() | wanted.keys() if not is_secret(it) and stored.get(it) != "[hidden]")
    return sorted(name for name in names if stored.get(name) != wanted.get(name))


async def _lacks(client: ConnectClient, copy: CopyPlan, config: Config) -> list[str]:
    lacks = []
    for judged in (await client.validate(config | {"validate.copy": "true"}))["configs"]:
        value = judged["value"] or {"errors": []}
        for error in filter(None, value["errors"]):
            text = re.sub(r"\s*\n\s*", " ", error)
            for pattern, table in copy.patterns().items():
                text = text.replace(pattern, table)
            lacks.append(text if value["name"] == "validate.copy" else f"{value['name']}: {text}")
    return lacks


async def delete(client: ConnectClient, found: Found, *, keeps_slot: bool) -> str | None:
    """Returns the name of a slot that PostgreSQL may still have."""
    slot: str | None = slot_name(found.name, found.mark)
    if "source" in found.parts:
        source, config = found.connector("source"), found.parts["source"]["info"]["config"]
        if "slot.name" not in config:
            slot = None
        elif not keeps_slot and config["slot.name"] == slot and config.get("slot.drop.on.reset") == "true":
            await _drop_slot(client, source)
            slot = None
        await client.delete(source)
    if "target" in found.parts:
        await client.delete(found.connector("target"))
    return slot


async def _drop_slot(client: ConnectClient, source: str) -> None:
    """The worker does it, because it has the password and can reach the server."""
    await client.change_state(source, "stop")
    try:
        await client.reset_offsets(source)
    except WorkerError as error:
        raise CommandError(
            f"the copy is stopped, but not deleted: {error}\nRepeat the command. If the server is gone, add --keep-slot"
        ) from None
