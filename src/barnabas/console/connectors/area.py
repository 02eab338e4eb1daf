"""The routes of the connectors' pages, and the actions that need no form."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Final

from barnabas.connect.client import ConnectClient
from barnabas.console.connectors import editing, pages
from barnabas.console.connectors.worker import worker_of
from barnabas.console.frame import AS_USER, Action, Area, Field, Form, Page, Plan, Visit
from barnabas.console.frame.plans import about


def _action(
    title: str,
    words: Sequence[str],
    work: Callable[[ConnectClient, str], Awaitable[Any]],
    effect: str,
    *,
    destroys: bool = False,
) -> Action:
    """`words` are the command's verb and its options."""

    async def plan(visit: Visit, form: Form) -> Plan:
        worker, name = await worker_of(visit), form.raw("connector")
        await worker.info(name)

        async def run() -> str:
            await work(worker, name)
            return f"The worker has accepted the change to {name}."

        return Plan(
            f"{title} {name}",
            ["connector", words[0], *about(name, *words[1:])],
            run,
            then=visit.url("connectors", *([] if words[0] == "delete" else [name])),
            changes=[] if destroys else [effect],
            warnings=[effect] if destroys else [],
            confirm=name if destroys else None,
        )

    return Action(f"connector-{words[0]}", title, AS_USER, plan, [Field("connector", kind="hidden")])


AREA: Final = Area(
    "connectors",
    "Connectors",
    [
        Page("/connectors", pages.connector_list, AS_USER),
        Page("/connector-classes", pages.class_list, AS_USER, post=True),
        Page("/connectors/{name:name}", pages.connector_page, AS_USER),
    ],
    [
        editing.CREATE,
        editing.EDIT,
        _action("Pause", ["pause"], lambda worker, name: worker.change_state(name, "pause"), "Its tasks wait."),
        _action("Resume", ["resume"], lambda worker, name: worker.change_state(name, "resume"), "Its tasks go on."),
        _action(
            "Stop",
            ["stop"],
            lambda worker, name: worker.change_state(name, "stop"),
            "Its tasks end. Its settings and offsets stay.",
        ),
        _action("Restart", ["restart"], ConnectClient.restart, "The connector and all its tasks start again."),
        _action(
            "Reset the offsets of",
            ["offsets", "--reset", "--yes"],
            ConnectClient.reset_offsets,
            "It begins again at the start, so it may repeat records.",
            destroys=True,
        ),
        _action(
            "Delete",
            ["delete", "--yes"],
            ConnectClient.delete,
            "Its settings are lost. Its offsets stay, for a new connector of the same name.",
            destroys=True,
        ),
    ],
)
