"""What happens in a year. An event is `async def event(year, node, topic, state)`, and leaves all nodes started.

It tells `year.harm` what it destroys. Without that, even a single node may lose nothing.
"""

from functools import wraps

import trio

from tests.simulation.scripted.controllers.new_disks import replace_controllers_disk
from tests.simulation.scripted.hosts.wrong_clocks import clocks_a_year_ahead
from tests.simulation.world.cluster import DIRECTORY
from tests.simulation.world.disk import SECTOR, Loss
from tests.simulation.year import files
from tests.simulation.year.absence import away_for_a_week
from tests.simulation.year.applications import INTERNAL, TOPICS
from tests.simulation.year.stage import KILLED, RUNNING, STOPPED


def _to_segments(change):
    """`change(rng, node, topic, segments)` returns the adjacent segments that it has harmed."""

    @wraps(change)
    async def event(year, node, topic, state):
        async with year.meanwhile(node, state):
            harmed = change(year.rng, node, topic, files.segments(node, topic))
            year.harm(topic, harmed[0].start, harmed[-1].end)
            if state == KILLED and harmed[-1].end > (known := files.checkpoint(node, topic)):
                year.forget(topic, max(known, harmed[0].start))

    return event


def _remove(node, topic, segments):
    for each in segments:
        del files.folder(node, topic)[each.name]
    return segments


@_to_segments
def oldest_removed(rng, node, topic, segments):
    return _remove(node, topic, segments[: rng.randint(1, 2)])


@_to_segments
def middle_removed(rng, node, topic, segments):
    return _remove(node, topic, [rng.choice(segments[1:-1] or segments)])


@_to_segments
def newest_removed(_rng, node, topic, segments):
    return _remove(node, topic, segments[-1:])


@_to_segments
def all_removed(_rng, node, topic, segments):
    return _remove(node, topic, segments)


@_to_segments
def folder_removed(_rng, node, topic, segments):
    del files.root(node)[f"{topic}-0"]
    return segments


def _to_bytes(change):
    """`change(rng, inode, position)` harms any one segment."""

    @_to_segments
    @wraps(change)
    def event(rng, _node, _topic, segments):
        segment = rng.choice(segments)
        change(rng, segment.inode, rng.randrange(len(segment.inode.data)))
        return [segment]

    return event


def _block(inode, position):
    return range(len(inode.data))[position - position % SECTOR :][:SECTOR]


@_to_bytes
def cut_short(_rng, inode, position):
    del inode.data[position:]


@_to_bytes
def flipped_bit(rng, inode, position):
    inode.data[position] ^= 1 << rng.randrange(8)


@_to_bytes
def zeroed_block(_rng, inode, position):
    block = _block(inode, position)
    inode.data[block.start : block.stop] = bytes(len(block))


@_to_bytes
def unreadable_block(_rng, inode, position):
    inode.unreadable = _block(inode, position)


async def flipped_index(year, node, topic, state):
    """A broker can rebuild these files from the segments."""
    async with year.meanwhile(node, state):
        endings, found = ("index", ".snapshot", "leader-epoch-checkpoint"), sorted(files.folder(node, topic).items())
        inode = year.rng.choice([each for name, each in found if name.endswith(endings) and each.data])
        node.platters[DIRECTORY].rot(inode, year.rng.randrange(len(inode.data)), year.rng)


async def disk_replaced(year, node, _topic, state):
    async with year.meanwhile(node, KILLED if state == RUNNING else state):
        node.replace_disks(DIRECTORY)
        for topic in TOPICS + INTERNAL:
            year.harm(topic)
            year.forget(topic, 0)


async def power_cut(year, node, topic, state):
    if year.may_lose:
        await power_cut_of_all(year, node, topic, state)
    else:
        await _switch_off(year, node)
        await trio.sleep(year.rng.choice([0.5, 4]))
        node.recover_host()
        node.start()


async def _switch_off(year, node):
    await node.crash_host(year.rng, year.rng.choice(list(Loss)))


async def power_cut_of_all(year, _node, _topic, _state, without_disk=None):
    """The hosts take different times to boot."""
    async with trio.open_nursery() as nursery:
        for each in year.nodes:
            nursery.start_soon(_switch_off, year, each)
    await trio.sleep(year.rng.choice([0.5, 4]))
    if without_disk is not None:
        without_disk.replace_disks(DIRECTORY)
    year.power_returns()
    for each in year.nodes:
        each.recover_host()
    for each in year.rng.sample(year.nodes, len(year.nodes)):
        each.start()
        await trio.sleep(year.rng.choice([0, 3]))


async def power_cut_of_all_and_a_disk(year, node, topic, state):
    await (
        disk_replaced(year, node, topic, state) if year.may_lose else power_cut_of_all(year, node, topic, state, node)
    )


async def controller_disk_replaced(year, node, topic, state):
    await (disk_replaced(year, node, topic, state) if year.may_lose else replace_controllers_disk(year.cluster, node))


async def clock_ahead(year, node, _topic, state):
    await clocks_a_year_ahead(year.cluster, [node], boots=state != RUNNING)


async def restart(year, node, _topic, state):
    async with year.meanwhile(node, STOPPED if state == RUNNING else state):
        pass


EVENTS = {
    event.__name__: event
    for event in (
        oldest_removed,
        middle_removed,
        newest_removed,
        all_removed,
        folder_removed,
        cut_short,
        flipped_bit,
        zeroed_block,
        unreadable_block,
        flipped_index,
        disk_replaced,
        power_cut,
        power_cut_of_all,
        power_cut_of_all_and_a_disk,
        controller_disk_replaced,
        clock_ahead,
        away_for_a_week,
        restart,
    )
}
