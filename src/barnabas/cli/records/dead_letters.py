"""`barnabas dead-letters show|replay`."""

from __future__ import annotations

from dataclasses import asdict
from datetime import UTC, datetime
from typing import Annotated, Final

import typer

from barnabas.cli.arguments.confirmation import Yes, confirm
from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import CommandError
from barnabas.cli.terminal.output import on_one_line, show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.operations.dead_letters.replay import Replay, replay_dead_letters, replay_targets
from barnabas.operations.dead_letters.sources import check_sources
from barnabas.operations.dead_letters.survey import DeadLetterCause, DeadLetterSurvey, survey_dead_letters
from barnabas.operations.errors import NoWayBack
from barnabas.operations.wording import counted

app = noun("Records that failed: see why, and send them back.")

Topic = Annotated[str, typer.Argument(metavar="TOPIC", help="The dead-letter topic.", show_default=False)]
Cause = Annotated[
    str | None, typer.Option("--cause", metavar="CAUSE", help="Only this cause, such as KeyError or shop.OutOfStock.")
]
Source = Annotated[str | None, typer.Option("--source", metavar="TOPIC", help="Only those that came from this topic.")]
Everything = Annotated[bool, typer.Option("--all", help="Also those that were replayed before.")]

_SHOWN_CHARACTERS: Final = 80


@app.command()
def show(
    topic: Topic,
    cause: Cause = None,
    source: Source = None,
    everything: Everything = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Group the dead letters by cause. With --cause, also print the last stack trace."""
    survey = _survey(access, topic, cause, source, everything)
    if as_json:
        show_json([asdict(each) for each in survey.causes])
    elif not survey.causes:
        say(_nothing(survey))
    else:
        show_table(["count", "cause", "source", "group", "first", "last", "last message"], map(_row, survey.causes))
        newest = max(survey.causes, key=lambda each: each.last)
        if cause is not None and newest.stack_trace:
            typer.echo("\n" + "\n".join(map(on_one_line, newest.stack_trace.expandtabs(4).splitlines())))


@app.command()
def replay(
    topic: Topic,
    cause: Cause = None,
    source: Source = None,
    to: Annotated[
        str | None, typer.Option(metavar="TOPIC", help="Send them to this topic, wherever they came from.")
    ] = None,
    everything: Everything = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only say what would be sent.")] = False,
    send_newer: Annotated[
        bool | None,
        typer.Option(
            "--send-newer/--skip-newer", help="For dead letters that point to a record newer than themselves."
        ),
    ] = None,
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Send dead letters back to the partitions that they came from. A later replay leaves them out."""
    survey = _survey(access, topic, cause, source, everything)
    try:
        done = Replay(replay_targets(survey, to), gone=0)
    except NoWayBack as error:
        raise CommandError(f"{error}: name a topic with --to, or choose others with --cause or --source") from error
    with_admin(access, lambda admin: check_sources(admin, survey, to))
    if survey.causes and not dry_run:
        confirm(access, f"Send {_amounts(done)}", "Every group that reads there gets them.", yes=yes)
        done = with_admin(access, lambda admin: replay_dead_letters(admin, survey, to=to, send_newer=send_newer))
    if as_json:
        show_json({"sent": done.sent, "gone": done.gone, "dry_run": dry_run})
    elif not survey.causes:
        say(_nothing(survey))
    else:
        say(f"{'would send' if dry_run else 'sent'} {_amounts(done)}")
    if done.by_offset:
        letters = counted(done.by_offset, "dead letter")
        say(f"barnabas: warning: {letters} had no copy; the records now at those offsets were sent", err=True)
    if done.gone:
        say(f"barnabas: warning: the records of {counted(done.gone, 'dead letter')} no longer exist", err=True)


def _survey(access: Access, topic: str, cause: str | None, source: str | None, everything: bool) -> DeadLetterSurvey:
    return with_admin(
        access, lambda admin: survey_dead_letters(admin, topic, cause=cause, source=source, with_replayed=everything)
    )


def _nothing(survey: DeadLetterSurvey) -> str:
    such = "such " if survey.cause is not None or survey.source is not None else ""
    waiting = "" if survey.with_replayed else " to replay; --all includes those that were replayed"
    return f"{survey.topic} has no {such}dead letters{waiting}"


def _amounts(done: Replay) -> str:
    amounts = [f"{counted(count, 'record')} to {on_one_line(name)}" for name, count in done.sent.items()]
    return ", ".join(amounts) or "nothing"


def _row(each: DeadLetterCause) -> list[object]:
    message = each.message or ""
    if len(message) > _SHOWN_CHARACTERS:
        message = message[: _SHOWN_CHARACTERS - 3] + "..."
    return [
        each.count,
        each.cause,
        each.source or "-",
        each.group or "-",
        time_text(each.first),
        time_text(each.last),
        message,
    ]


def time_text(ms: int) -> str:
    try:
        return datetime.fromtimestamp(ms // 1000, UTC).strftime("%Y-%m-%dT%H:%M:%SZ") if ms >= 0 else "-"
    except (OverflowError, ValueError):  # a producer chose the timestamp
        return str(ms)
