"""Bugs of SQL's servers, in the command topic, the start of queries and their clean-up."""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.service.topic_log import TopicLog
from barnabas.sql.engine.commands.log import CommandLog
from barnabas.sql.engine.persistent import supervisor
from barnabas.sql.engine.persistent.supervisor import Supervisor
from barnabas.sql.engine.transient import routing
from barnabas.streams.runtime.roster import Roster
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped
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


def _only_here(local, count, guess):
    yield local or [0]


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
        promise="orders with the total",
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
)
