"""`barnabas connector create|alter|list|status|pause|resume|stop|restart|offsets|snapshot|verify|delete`."""

from __future__ import annotations

import json
from collections import Counter
from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated, Any, Literal

import typer

from barnabas.cli.arguments.confirmation import Yes, ask
from barnabas.cli.arguments.options import AsJson, CommandConfig, Profile, noun, parse_pairs
from barnabas.cli.connect.session import Authority, Url, with_worker
from barnabas.cli.connect.snapshot import snapshot
from barnabas.cli.connect.verify import verify
from barnabas.cli.connection.access import Asked
from barnabas.cli.failures import EXIT_FAILED, UsageError
from barnabas.cli.terminal.output import on_one_line, show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.connect.client import ConnectClient
from barnabas.connect.connector_files import ConnectorFile, read_connector_file
from barnabas.runtime.settings.repeats import combined

app = noun("Connectors on a Connect worker, be it ours or Java's.")

_Name = Annotated[str, typer.Argument(metavar="NAME", show_default=False)]


@app.command()
def create(
    name: Annotated[str | None, typer.Argument(metavar="NAME", help="Default: the name in the file.")] = None,
    file: Annotated[Path | None, typer.Option(metavar="FILE", help="Its settings: JSON or properties.")] = None,
    config: Annotated[
        list[str] | None,
        typer.Option("--set", "--config", metavar="NAME=VALUE", help="A setting. It wins over the file."),
    ] = None,
    replace: Annotated[bool, typer.Option("--replace", help="If it exists, replace its settings.")] = False,
    as_json: AsJson = False,
    url: Url = None,
    authority: Authority = None,
    profile: Profile = None,
    command_config: CommandConfig = None,
) -> None:
    """Create a connector, and start it."""
    try:
        given = ConnectorFile({}) if file is None else read_connector_file(file)
    except ValueError as error:
        raise UsageError(str(error)) from None
    for warning in given.warnings:
        say(f"warning: {file}: {warning}", err=True)
    settings = combined([*given.config.items(), *parse_pairs(config, "--set").items()])
    settings |= {"name": name} if name else {}
    if "connector.class" not in settings or "name" not in settings:
        raise UsageError("a connector needs a name and a connector.class: give --file, or NAME and --set")
    name = settings["name"]

    async def run(client: ConnectClient) -> tuple[str, Any]:
        if replace and name in await client.ask("GET", "connectors"):
            return "replaced", await client.put(name, settings)
        return "created", await client.create(name, settings, initial_state=given.initial_state)

    done, info = with_worker(url, authority, Asked(None, None, profile, command_config), run)
    _show(info, f"{done} connector {name}", as_json=as_json)


@app.command()
def alter(
    name: _Name,
    config: Annotated[
        list[str] | None, typer.Option("--set", metavar="NAME=VALUE", help="A setting to change.")
    ] = None,
    unset: Annotated[
        list[str] | None, typer.Option(metavar="NAME", help="A setting to give its default again.")
    ] = None,
    as_json: AsJson = False,
    url: Url = None,
    authority: Authority = None,
    profile: Profile = None,
    command_config: CommandConfig = None,
) -> None:
    """Change some of a connector's settings, and keep the others. Its tasks restart."""
    if not (changes := {**dict.fromkeys(unset or ()), **parse_pairs(config, "--set")}):
        raise UsageError("give --set or --unset")
    asked = Asked(None, None, profile, command_config)
    info = with_worker(url, authority, asked, lambda it: it.ask("PATCH", "connectors", name, "config", body=changes))
    _show(info, f"altered connector {name}", as_json=as_json)


@app.command("list")
def list_connectors(
    as_json: AsJson = False,
    url: Url = None,
    authority: Authority = None,
    profile: Profile = None,
    command_config: CommandConfig = None,
) -> None:
    """List the connectors, and the states of their tasks."""
    found = with_worker(url, authority, Asked(None, None, profile, command_config), ConnectClient.connectors)
    connectors = [each["status"] | {"class": each["info"]["config"].get("connector.class")} for each in found.values()]
    connectors.sort(key=lambda each: each["name"])
    if as_json:
        show_json(connectors)
    elif not connectors:
        say("there are no connectors")
    else:
        rows = [(c["name"], c["type"], c["class"], c["connector"]["state"], _summary(c["tasks"])) for c in connectors]
        show_table(("CONNECTOR", "TYPE", "CLASS", "STATE", "TASKS"), rows)


def _summary(tasks: list[Any]) -> str:
    states = Counter(task["state"].lower() for task in tasks)
    return ", ".join(f"{count} {state}" for state, count in sorted(states.items())) or "-"


@app.command()
def status(
    name: _Name,
    as_json: AsJson = False,
    url: Url = None,
    authority: Authority = None,
    profile: Profile = None,
    command_config: CommandConfig = None,
) -> None:
    """Show the states of a connector, its tasks and its tables. Exits with 1 if a part has failed."""
    found = with_worker(url, authority, Asked(None, None, profile, command_config), lambda client: client.status(name))
    jobs = {"connector": found["connector"]} | {f"task {task['id']}": task for task in found["tasks"]}
    if as_json:
        show_json(found)
    else:
        show_table(("PART", "STATE", "WORKER"), [(part, job["state"], job["worker_id"]) for part, job in jobs.items()])
        if "owner" in found:
            typer.echo(on_one_line(f"It has the permissions of {found['owner'] or 'the worker'}."))
        _show_tables(found["tasks"])
        for part, job in jobs.items():
            if job.get("trace"):
                typer.echo(
                    "\n".join([f"\n{part}:", *(on_one_line(line.expandtabs(4)) for line in job["trace"].splitlines())])
                )
    if any(job["state"] == "FAILED" for job in jobs.values()):
        raise typer.Exit(EXIT_FAILED)


def _show_tables(tasks: list[Any]) -> None:
    for task in tasks:  # the tasks of a sink may share a table
        if counts := [f"{count} {state}" for state, count in task.get("table_counts", {}).items() if count]:
            whose = f" of task {task['id']}" if len(tasks) > 1 else ""
            typer.echo(on_one_line(f"Tables{whose}: {', '.join(counts)}."))
    if times := {table: at for task in tasks for table, at in task.get("last_equal", {}).items()}:
        rows = [
            (table, f"{datetime.fromtimestamp(at / 1000, UTC):%Y-%m-%d %H:%M:%S} UTC") for table, at in times.items()
        ]
        show_table(("TABLE", "LAST FOUND EQUAL"), sorted(rows))
    for each in {each["table"]: each for task in tasks for each in task.get("tables", ())}.values():
        typer.echo(on_one_line(f"{each['table']} is {each['state']}: {each['reason']}"))
        if each["command"]:
            typer.echo(f"  {on_one_line(each['command'])}")


def _state_command(action: Literal["pause", "resume", "stop"], state: str, help_text: str) -> None:
    def command(
        name: _Name,
        as_json: AsJson = False,
        url: Url = None,
        authority: Authority = None,
        profile: Profile = None,
        command_config: CommandConfig = None,
    ) -> None:
        with_worker(
            url, authority, Asked(None, None, profile, command_config), lambda client: client.change_state(name, action)
        )
        _show({"name": name, "target": state}, f"asked connector {name} to {action}", as_json=as_json)

    app.command(action, help=help_text)(command)


_state_command("pause", "PAUSED", "Pause a connector. Its tasks keep their connections.")
_state_command("resume", "RUNNING", "Resume a connector that is paused or stopped.")
_state_command("stop", "STOPPED", "End a connector's tasks, and keep its settings and offsets.")


@app.command()
def restart(
    name: _Name,
    task: Annotated[int | None, typer.Option(metavar="NUMBER", min=0, help="Only this task.")] = None,
    only_failed: Annotated[bool, typer.Option("--only-failed", help="Only the parts that have failed.")] = False,
    as_json: AsJson = False,
    url: Url = None,
    authority: Authority = None,
    profile: Profile = None,
    command_config: CommandConfig = None,
) -> None:
    """Restart a connector and its tasks."""
    if task is None:
        plan = with_worker(
            url,
            authority,
            Asked(None, None, profile, command_config),
            lambda client: client.restart(name, only_failed=only_failed),
        )
        tasks = [each["id"] for each in plan["tasks"] if each["state"] == "RESTARTING"]
        itself = plan["connector"]["state"] == "RESTARTING"
    elif only_failed:
        raise UsageError("give --task or --only-failed, and not both")
    else:
        with_worker(
            url, authority, Asked(None, None, profile, command_config), lambda client: client.restart_task(name, task)
        )
        tasks, itself = [task], False
    parts = ", ".join([*["the connector"] * itself, *(f"task {number}" for number in tasks)])
    _show(
        {"name": name, "connector": itself, "tasks": tasks}, f"{name}: restarting {parts or 'nothing'}", as_json=as_json
    )


@app.command()
def offsets(
    name: _Name,
    alter: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Set the offsets in this file, which is like --json's output.")
    ] = None,
    reset: Annotated[bool, typer.Option("--reset", help="Delete them all, to start from the beginning.")] = False,
    yes: Yes = False,
    as_json: AsJson = False,
    url: Url = None,
    authority: Authority = None,
    profile: Profile = None,
    command_config: CommandConfig = None,
) -> None:
    """Show how far a connector has come. To change that, stop the connector first."""
    if alter is not None and reset:
        raise UsageError("give --alter or --reset, and not both")
    wanted = None if alter is None else _offsets_in(alter)
    if reset or alter is not None:
        ask(f"Change the offsets of connector {name}? It may then repeat or skip records.", yes=yes)

    async def run(client: ConnectClient) -> Any:
        if reset:
            await client.reset_offsets(name)
        elif wanted is not None:
            await client.alter_offsets(name, wanted)
        return await client.offsets(name)

    found = with_worker(url, authority, Asked(None, None, profile, command_config), run)
    if as_json:
        show_json({"offsets": found})
    elif not found:
        say(f"connector {name} has no offsets")
    else:
        show_table(("PARTITION", "OFFSET"), [(_pairs(each["partition"]), _pairs(each["offset"])) for each in found])


app.command()(snapshot)
app.command()(verify)


def _offsets_in(file: Path) -> list[Any]:
    try:
        return list(json.loads(file.read_text("utf-8-sig"))["offsets"])
    except OSError as error:
        raise UsageError(f"{file}: {error.strerror}") from None
    except UnicodeDecodeError:
        raise UsageError(f"{file} is not UTF-8 text; save it as UTF-8") from None
    except (ValueError, TypeError, KeyError):
        raise UsageError(f'{file} is not like {{"offsets": [{{"partition": ..., "offset": ...}}]}}') from None


def _pairs(fields: dict[str, Any] | None) -> str:
    return " ".join(f"{name}={value}" for name, value in (fields or {}).items())


@app.command()
def delete(
    name: _Name,
    yes: Yes = False,
    as_json: AsJson = False,
    url: Url = None,
    authority: Authority = None,
    profile: Profile = None,
    command_config: CommandConfig = None,
) -> None:
    """Delete a connector. Its offsets stay, so a new one of the same name continues from them."""
    ask(f"Delete connector {name} and its settings?", yes=yes)
    with_worker(url, authority, Asked(None, None, profile, command_config), lambda client: client.delete(name))
    _show({"name": name}, f"deleted connector {name}", as_json=as_json)


def _show(facts: object, line: str, *, as_json: bool) -> None:
    if as_json:
        show_json(facts)
    else:
        say(line)
