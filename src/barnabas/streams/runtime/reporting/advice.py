"""Says in the log where the watermark cannot keep records in order, and what would help."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.errors import ClientError
from barnabas.client.retries import next_round
from barnabas.streams.errors import StreamsError
from barnabas.streams.runtime.counts import Counts
from barnabas.streams.runtime.topics import Program
from barnabas.streams.runtime.waiting import log
from barnabas.streams.status import possible_applications, read_status
from barnabas.streams.watermark.writers import writers_in

_INTERVAL: Final = 15.0


async def advise(cluster: Cluster, program: Program, counts: Counts) -> None:
    """Each warning comes once. Nothing waits for a writer that is not named, because it may be retired."""
    topology, told = program.topology, set[str]()
    for name in [name for part in topology.sub_topologies for name in part.timing.unaligned]:
        log.warning(
            "the results of %s depend on speed: its table comes from a foreign-key join, or from the join's own task. "
            "For the rows of each record's time, join the stream with one plain table after another",
            name,
        )
    sources = [source for part in topology.sub_topologies for source in part.sources.values()]
    unnamed = {it.topic for it in sources if not it.is_derived and program.find_writers is None}
    while True:
        await trio.sleep_until(next_round(trio.current_time(), _INTERVAL))
        steps = counts.steps()
        for name in [name for name, it in steps.items() if it["out_of_order"] and name not in told]:
            told.add(name)
            log.warning("%s has processed records out of order, so a replay may give other results", name)
        if unnamed and any(it["late"] or it["out_of_order"] for it in steps.values()):
            await _name_writers(cluster, topology.application, unnamed)
            unnamed.clear()


async def _name_writers(cluster: Cluster, reader: str, topics: Collection[str]) -> None:
    try:
        names = sorted(set(await possible_applications(Admin(cluster))) - {reader})
    except ClientError as error:
        log.info("cannot tell whether other applications write the inputs: %s", error)
        return
    for name in names:
        try:
            status = await read_status(cluster, name)
        except (ClientError, StreamsError) as error:
            log.debug("cannot tell what %s writes: %s", name, error)
            continue
        writers = writers_in(status.deployment.description) if status and status.deployment else []
        for topic in sorted({it.topic for it in writers if it.topic in topics}):
            log.warning(
                'records are late, and an application writes %s: read it with written_by="%s". '
                "The results lack the late records until you reset this application",
                topic,
                name,
            )
