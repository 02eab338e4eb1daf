"""`barnabas quorum describe|add|remove`: the controllers, their leader, how far others are behind, and who votes."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Annotated, Any

import typer

from barnabas.cli.arguments.confirmation import Yes, confirm
from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import UsageError
from barnabas.cli.terminal.output import Done, show_json, show_outcomes, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.client.admin import QuorumDescription, QuorumReplica
from barnabas.net.addresses import parse_host_port
from barnabas.operations.notation import duration_text
from barnabas.operations.quorum import behind, by_role, log_end
from barnabas.operations.voters import add_voter, remove_voter

app = noun("The controllers and the metadata log.")


@app.callback()
def quorum() -> None:
    """The controllers and the metadata log."""


@app.command()
def describe(as_json: AsJson = False, *, access: Access) -> None:
    """Show the quorum's leader, voters and observers, and the lag of each."""
    found = with_admin(access, lambda admin: admin.describe_quorum())
    if as_json:
        show_json(_json(found))
        return
    say(f"leader {found.leader_id}, epoch {found.leader_epoch}, high watermark {found.high_watermark}")
    columns = ("node", "role", "listener", "log end", "behind", "caught up", "directory")
    show_table(columns, (_row(found, *each) for each in by_role(found)))


@app.command()
def add(
    controller: Annotated[str, typer.Argument(metavar="CONTROLLER@HOST:PORT", show_default=False)],
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Make a running controller a voter. It can replace a voter that has lost its disk."""
    name, at, address = controller.partition("@")
    try:
        parse_host_port(address)
    except ValueError:
        at = ""
    if not at or not name.isdecimal():
        raise UsageError(f"{controller!r} is not CONTROLLER@HOST:PORT, such as 4@node-4.example:9093")
    directory = with_admin(access, lambda admin: add_voter(admin, int(name), address, access.timeout))
    done = Done(f"controller {name} votes", {"voter": True, "directory_id": directory})
    show_outcomes({name: done}, as_json=as_json)


@app.command()
def remove(
    controller: Annotated[int, typer.Argument(metavar="CONTROLLER", min=0, show_default=False)],
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Remove a controller from the voters, running or not. Refused if the other voters have no majority."""
    confirm(
        access,
        f"Remove controller {controller} from the voters",
        "The quorum may then survive fewer failures.",
        yes=yes,
    )
    directory = with_admin(access, lambda admin: remove_voter(admin, controller, access.timeout))
    done = Done(f"controller {controller} has no vote any more", {"voter": False, "directory_id": directory})
    show_outcomes({str(controller): done}, as_json=as_json)


def _row(found: QuorumDescription, role: str, replica: QuorumReplica) -> Sequence[object]:
    listeners = ",".join(found.listeners.get(replica.id, ()))
    ago = "now" if role == "leader" else _ago(replica.last_caught_up_ms)
    numbers = ("-" if number is None else number for number in (log_end(replica), behind(found, replica)))
    return replica.id, role, listeners, *numbers, ago, replica.directory_id


def _ago(at_ms: int) -> str:
    return "-" if at_ms < 0 else f"{duration_text(max(_now_ms() - at_ms, 0))} ago"


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


def _json(found: QuorumDescription) -> dict[str, Any]:
    replicas = [
        {
            "id": replica.id,
            "role": role,
            "directory_id": replica.directory_id,
            "listeners": list(found.listeners.get(replica.id, ())),
            "log_end_offset": log_end(replica),
            "behind": behind(found, replica),
            "last_fetch_ms": None if replica.last_fetch_ms < 0 else replica.last_fetch_ms,
            "last_caught_up_ms": None if replica.last_caught_up_ms < 0 else replica.last_caught_up_ms,
        }
        for role, replica in by_role(found)
    ]
    return {
        "leader": found.leader_id,
        "leader_epoch": found.leader_epoch,
        "high_watermark": found.high_watermark,
        "replicas": replicas,
    }
