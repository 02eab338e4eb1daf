"""`barnabas apply`: read the file, show the plan, ask, and carry it out."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import Annotated, Final, NoReturn

import typer

from barnabas.cli.arguments import confirmation
from barnabas.cli.arguments.confirmation import Yes
from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connect.session import Authority
from barnabas.cli.connection.access import Access
from barnabas.cli.declared.session import ConnectUrl, RegistryUrl, session_for
from barnabas.cli.failures import EXIT_FAILED, EXIT_USAGE, CommandError
from barnabas.cli.terminal.output import on_one_line, show_json
from barnabas.cli.terminal.wrapping import say
from barnabas.operations.declared.applying import ApplyFailed, execute_apply, plan_apply
from barnabas.operations.declared.planning import ApplyPlan, PlanLine
from barnabas.operations.declared.reading import read_declaration
from barnabas.operations.errors import InvalidInput
from barnabas.operations.wording import counted

EXIT_DRIFT: Final = 3

app = noun()


@app.command("apply")
def apply(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="A YAML file, as `barnabas export` prints it.")],
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Show the plan, and change nothing.")] = False,
    check: Annotated[
        bool, typer.Option("--check", help="Like --dry-run, but exit with 3 if the plan has changes.")
    ] = False,
    delete: Annotated[
        bool, typer.Option("--delete", help="Delete what is in the file's scope but not in the file.")
    ] = False,
    reset_secrets: Annotated[
        bool, typer.Option("--reset-secrets", help="Send passwords and secrets even if they seem unchanged.")
    ] = False,
    yes: Yes = False,
    as_json: AsJson = False,
    registry_url: RegistryUrl = None,
    connect_url: ConnectUrl = None,
    authority: Authority = None,
    *,
    access: Access,
) -> None:
    """Make topics, users, ACLs, quotas, schemas and connectors as a YAML file says.

    Shows the plan first, and asks at a terminal. Removes nothing without --delete, but a setting such as a shorter
    retention deletes records. The plan's notes say so.
    """
    try:
        declaration = read_declaration(file)
    except InvalidInput as error:
        _fail(error, EXIT_USAGE)
    if delete and not declaration.scope.patterns:
        say(f"barnabas: warning: {file} has no scope, so --delete affects only what the file names", err=True)
    session = session_for(declaration.sections, access, registry_url, connect_url, authority)
    make_plan = partial(plan_apply, declaration=declaration, delete=delete, reset_secrets=reset_secrets)
    plan = session.run(make_plan)
    acts = bool(plan.changes) and not (dry_run or check or plan.refusals)
    asks = acts and not yes and confirmation.at_terminal()
    if asks or not as_json:
        _show(plan, err=as_json)
    if asks:
        harm = f"The plan has {counted(sum(each.deletes for each in plan.changes), 'deletion')}."
        confirmation.confirm(access, f"Make {counted(len(plan.changes), 'change')}", harm, yes=False)
        agreed, plan = plan, session.run(make_plan)
        if plan.changes != agreed.changes:
            raise CommandError("the cluster has changed since the plan was made, so nothing was changed; try again")
    try:
        pending = session.run(partial(execute_apply, plan=plan)) if acts or plan.refusals else []
    except ApplyFailed as error:
        if as_json:
            _show_json(plan, applied=False, pending=(), errors=error.failures)
        _fail(error, EXIT_FAILED)
    if as_json:
        _show_json(plan, applied=acts, pending=pending, errors=())
    else:
        _show_list("Still under way:", pending)
        count = counted(len(plan.changes), "change")
        say(
            f"made {count}"
            if acts
            else f"{count} to make; nothing was changed"
            if plan.changes
            else "nothing to change"
        )
    if check and plan.changes:
        raise typer.Exit(EXIT_DRIFT)


def _show(plan: ApplyPlan, *, err: bool) -> None:
    things: dict[str, list[PlanLine]] = {}
    for each in plan.changes:
        things.setdefault(f"{each.kind} {each.name}", []).append(each)
    for title, lines in things.items():
        typer.echo(on_one_line(title), err=err)
        for line in lines:
            typer.echo(f"  {'-' if line.deletes else '+'} {on_one_line(line.text)}", err=err)
    _show_list("Only with --delete:", plan.withheld, err=err)
    _show_list("Notes:", plan.notes, err=err)


def _show_list(title: str, lines: Sequence[PlanLine], *, err: bool = False) -> None:
    if lines:
        typer.echo("\n  ".join([title, *(on_one_line(str(each)) for each in lines)]), err=err)


def _show_json(plan: ApplyPlan, *, applied: bool, **more: Sequence[PlanLine]) -> None:
    lists = {"changes": plan.changes, "withheld": plan.withheld, "notes": plan.notes, **more}
    show_json({"applied": applied, **{key: [asdict(each) for each in lines] for key, lines in lists.items()}})


def _fail(error: Exception, code: int) -> NoReturn:
    for line in str(error).split("\n"):
        say(f"barnabas: {on_one_line(line)}", err=True)
    raise typer.Exit(code)
