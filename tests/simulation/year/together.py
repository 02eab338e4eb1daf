"""Stories in which the last in-sync replica is harmed, and only replicas that nobody counts on have its records."""

import trio

from tests.simulation.scripted.script import until
from tests.simulation.year import files
from tests.simulation.year.applications import PLAIN, TIMEOUT
from tests.simulation.year.audit import audit
from tests.simulation.year.stage import play


async def on_two_nodes(year):
    """The third node keeps the quorum alive, but has no replica of the plain topic."""
    leader, peer, third = year.by_role(PLAIN)
    year.known_alarms = {"min-isr-equals-replicas"}
    await year.admin(lambda admin: admin.alter_partition_reassignments({(PLAIN, 0): [leader.id, peer.id]}))
    await until(lambda: not files.segments(third, PLAIN), TIMEOUT, "the third replica stays")
    return leader, peer


async def goes_on(year):
    async with year.apps.running():
        await trio.sleep(1)
    await audit(year)


def last_leader_loses_its_folder(seed):
    async def script(year):
        leader, peer = await on_two_nodes(year)
        await peer.kill()
        await until(lambda: year.state_of(PLAIN).isr == (leader.id,), TIMEOUT, "the peer stays in sync")
        await leader.stop()
        del files.root(leader)[f"{PLAIN}-0"]
        for node in leader, peer:
            node.start()
        await goes_on(year)

    play(seed, 3, script)
