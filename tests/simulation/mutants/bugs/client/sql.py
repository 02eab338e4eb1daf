"""Bugs of SQL's servers, in the command topic, the start of queries and their clean-up, and of its plans."""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.service.topic_log import TopicLog
from barnabas.sql.engine import stops
from barnabas.sql.engine.commands.log import CommandLog
from barnabas.sql.engine.commands.records import Remedy
from barnabas.sql.engine.persistent import supervisor
from barnabas.sql.engine.persistent.supervisor import Supervisor
from barnabas.sql.engine.transient import routing
from barnabas.sql.execution import distinct
from barnabas.sql.planning import queries
from barnabas.streams.runtime.roster import Roster
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped
from tests.simulation.replays.case import Case
from tests.simulation.replays.run import run_case
from tests.simulation.replays.standard import Distinct, RegroupDistinct
from tests.simulation.replays.steps import Read, Rekey, Topic
from tests.simulation.replays.summaries import Summarise
from tests.simulation.sql import story


async def _appends_plainly(topic_log, decide):
    await topic_log.catch_up()
    await topic_log.append(decide())


async def _believes_it_was_first(original, *arguments):
    await original(*arguments)
    return True


async def _begins_without_asking(_, query):
    return {(topic, partition): offset for topic, partition, offset in query.launch.starts}


async def _forgets_the_starts(original, *arguments):
    await original(*arguments)
    return {}


async def _finds_nothing(*_):
    return []


def _skips_the_next_too(original, remedy, earlier):
    following = tuple((topic, partition, offset + 1) for topic, partition, offset in remedy.skipped)
    return original(Remedy(remedy.skipped + following, remedy.dead_letters), earlier)


async def _forgets_the_stop(original, supervisor, run):
    await original(supervisor, run)
    run.stop = None


def _only_here(local, count, guess):
    yield local or [0]


def _believes_it_is_placed(original, *arguments):
    pipeline = original(*arguments)
    pipeline.is_placed, pipeline.may_lack_keys = True, False
    return pipeline


def _never_takes_out(original, step, key, row, change, counts):
    return original(step, key, row, change, counts if change > 0 else {})


def _in_a_replay(name, patch, *steps):
    def alone(seed):
        run_case(Case("sql", steps, seed, rows=60, is_nested=True))

    return Mutant(f"sql: {name}", (patch,), 1, promise="rows are right", alone=alone)


_bug = partial(Mutant, alone=story.run_servers)

MUTANTS: Final = (
    _bug(
        "sql: two servers write the same command number",
        (Patch(TopicLog, "append_decided", _appends_plainly),),
        4,
        promise="The command at offset .* has the number",
    ),
    _bug(
        "sql: a statement that was overtaken is confirmed",
        (wrapped(CommandLog, "append", _believes_it_was_first),),
        1,
        promise="confirmed statements are not in the command topic",
    ),
    _bug(
        "sql: a query begins at the end that its task finds, not that of its statement",
        (wrapped(Supervisor, "_first_offsets", _forgets_the_starts), Patch(Roster, "_begin_of", lambda *_: "latest")),
        1,
        promise="has the totals",
        alone=story.a_standby_answers_for_a_dead_owner,
    ),
    _bug(
        "sql: a server that has missed a DROP begins the query again",
        (Patch(Supervisor, "_first_offsets", _begins_without_asking),),
        1,
        promise="has an order twice",
        alone=story.a_server_misses_a_drop,
        in_ci=True,
    ),
    _bug(
        "sql: nobody finishes a clean-up that a crash has interrupted",
        (Patch(supervisor, "with_leftovers", _finds_nothing),),
        1,
        promise="dropped queries have left",
        alone=story.all_servers_die_during_a_drop,
    ),
    _bug(
        "sql: a pull query looks only at its own server's partitions",
        (Patch(routing, "_rounds", _only_here),),
        1,
        promise="pull queries got",
        alone=story.a_standby_answers_for_a_dead_owner,
    ),
    _bug(
        "sql: a query passes over a record that it cannot read",
        (Patch(stops, "is_failure", lambda error: False),),
        1,
        promise="have passed over",
        alone=story.a_query_stops_and_goes_on,
    ),
    _bug(
        "sql: skipping a record costs the next one too",
        (wrapped(Remedy, "after", _skips_the_next_too),),
        1,
        promise="has the totals",
        alone=story.a_query_stops_and_goes_on,
    ),
    _bug(
        "sql: a stopped query meets its record again and again",
        (wrapped(Supervisor, "_run_until_failure", _forgets_the_stop),),
        1,
        promise="starts again unasked",
        alone=story.a_query_stops_and_goes_on,
    ),
    _in_a_replay(
        "a subquery's new keys stay in their old partitions",
        wrapped(queries, "reading", _believes_it_is_placed),
        Read(Topic("stream", 3)),
        Rekey("a", 3),
        Summarise("k", ("COUNT(*)",)),
    ),
    _in_a_replay(
        "COUNT(DISTINCT) keeps the value of a row that has left its table",
        wrapped(distinct._OfTable, "_counted", _never_takes_out),
        Read(Topic("table", 2)),
        RegroupDistinct("a"),
    ),
    _in_a_replay(
        "SELECT DISTINCT passes repeated rows",
        Patch(distinct.FirstAndLast, "process", lambda step, batch: step.forward(batch)),
        Read(Topic("stream", 2)),
        Distinct(),
    ),
)
