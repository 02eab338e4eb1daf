"""The promises that hold after each event, once the applications rest."""

from math import inf

import trio

from barnabas.client.admin import Admin
from tests.simulation.world.anatomy import parts_of
from tests.simulation.world.cluster import DIRECTORY, Violation
from tests.simulation.world.doctor import alarms
from tests.simulation.year import files
from tests.simulation.year.applications import ABORTED, COMPACTED, INTERNAL, OFFSETS, PLAIN, TIERED, TIMEOUT, TOPICS


async def audit(year):
    """No client reads before the files are sound, so the brokers must find the damage themselves."""
    await until_repaired(year)
    found = {topic: await read(year, topic) for topic in TOPICS}
    losses = await year.reported("losses")
    is_cut = year.power_returned_at is not None
    for topic in TOPICS + INTERNAL:
        own = [each for each in losses if each.topic == topic]
        if topic in TOPICS:
            _check_records(year, topic, found[topic], own, year.power_returned_at if is_cut else inf)
        elif topic == OFFSETS:
            await _check_commits(year, own)
        log_end = year.leader(topic, 0).log.log_end_offset
        year.old_harms[topic] += [(start, min(end, log_end)) for start, end in year.harms.pop(topic, ())]
        for loss in own:
            _check_width(loss, year.old_harms[topic])
    year.old_reports.update((each.topic, each.start, each.time_ms) for each in losses if each.start == each.end)
    if PLAIN in year.forgotten or is_cut:
        year.known_alarms.add("group-beyond-end")  # a commit that was under way arrives after the loss
        year.apps.commits = {group: at for group, at in year.apps.commits.items() if at <= year.apps.ends[PLAIN]}
    year.forgotten.clear()
    year.power_returned_at = None
    found = {each.check for each in await alarms(year.cluster)} - year.known_alarms
    if found != ({"lost-records"} if losses else set()):
        raise Violation(f"the doctor finds {found}, and the losses are {losses}")


async def until_repaired(year):
    limit = trio.current_time() + TIMEOUT
    while flaw := next(flaws(year), None) or await year.reported("repairs"):
        if trio.current_time() > limit:
            raise Violation(f"not repaired after {TIMEOUT:g} s: {flaw}")
        await trio.sleep(1)


def flaws(year):
    """Only the first one means anything."""
    if not year.cluster.is_ready():
        yield "a node is not ready"
    for topic in TOPICS + INTERNAL:
        nodes = [node for node in year.nodes if node.id in year.state_of(topic).replicas]
        if not year.is_settled(topic, 0) or len(year.replicas(topic, 0)) != len(nodes):
            yield f"{topic} lacks a leader or a full ISR: {year.state_of(topic)}"
        leader = year.leader(topic, 0)
        if leader.last_stable_offset < leader.high_watermark:
            yield f"{topic} has a hanging transaction at {leader.last_stable_offset}"
        for node, replica in zip(nodes, year.replicas(topic, 0), strict=True):
            segments = files.segments(node, topic)
            yield from (f"{topic}-0/{each.name} is damaged on {node}" for each in segments if not files.is_sound(each))
            believed = {each.base_offset: each.size for each in replica.log.segments if each.size}
            if believed.items() - {(each.start, len(each.inode.data)) for each in segments}:
                yield f"{node} has not noticed that files of {topic} are missing or short"
        first, *others = (_content(year, node, topic) for node in nodes)
        if any(each != first for each in others):
            yield f"the replicas of {topic} differ"
    for node in () if year.may_lose else year.nodes:
        reported = tuple(f"{topic}-0" for topic, _ in parts_of(node).log_dirs.journal.losses())
        paths = (path for path, _ in node.platters[DIRECTORY].files() if not path.startswith(reported))
        yield from (f"{path} is left on {node}" for path in paths if ".aside" in path or ".damaged" in path)


def _content(year, node, topic):
    """What replicas have in common, although each compacts and offloads at its own pace."""
    batches = files.batches(node, topic)
    if topic in (COMPACTED, *INTERNAL):
        return {key: last for key, last in _by_key(batches).items() if last[1] is not None}
    logs = [each.log for each in year.replicas(topic, 0)]
    start = max(log.local_start_offset if topic == TIERED else log.log_start_offset for log in logs)
    return [bytes(each.view) for each in batches if each.base_offset >= start]


def _by_key(batches):
    records = (record for batch in batches if not batch.is_control for record in batch.records())
    return {bytes(each.key): (each.offset, each.value and bytes(each.value)) for each in records}


async def read(year, topic):
    """The last offset and value of each key, for a read_committed consumer."""
    try:
        batches = await year.read(topic, 0)
    except trio.TooSlowError:
        raise Violation(f"{topic} cannot be read") from None
    if not all(batch.verify_crc() for batch, _ in batches):
        raise Violation(f"{topic} serves a damaged batch")
    found = _by_key(batch for batch, is_aborted in batches if not is_aborted)
    if aborted := [offset for offset, value in found.values() if value and value.startswith(ABORTED)]:
        raise Violation(f"{topic} shows aborted records at {aborted}")
    return found


def _within(offset, ranges):
    return any(start <= offset < end for start, end in ranges)


def _check_records(year, topic, found, losses, harmed_at):
    promised, harms = year.apps.promised[topic], year.harms[topic]
    new = (each for each in losses if (topic, each.start, each.time_ms) not in year.old_reports)
    reported = [(each.start, each.end if each.is_exact else inf) for each in new]
    known, forgotten_at = year.forgotten.get(topic, (inf, 0))
    for key, sent in list(promised.items()):
        if found.get(key, (sent.offset, None)) == (sent.offset, sent.value):
            continue
        if sent.at > harmed_at or not _within(sent.offset, harms):
            raise Violation(f"{topic} has lost offset {sent.offset}, of which a good copy was left; harmed: {harms}")
        # Of a log that is gone without a trace, the controller still knows that it had records.
        is_unknowable = 0 < known <= sent.offset and sent.at <= forgotten_at
        if not is_unknowable and not _within(sent.offset, reported):
            raise Violation(f"{topic} has lost offset {sent.offset} silently; reported: {losses}")
        del promised[key]


def _check_width(loss, harms):
    if not harms:
        raise Violation(f"a false alarm: {loss}")
    if not all(_within(offset, harms) for offset in range(loss.start, loss.end)):
        raise Violation(f"{loss} is wider than the harm: {harms}")


async def _check_commits(year, losses):
    async with year.client() as client:
        found = await Admin(client).offsets_of_groups(year.apps.commits)
    for group, offsets in found.items():
        if isinstance(offsets, Exception):
            raise Violation(f"the offsets of {group} cannot be read: {offsets}")
        if [each.offset for each in offsets.values()] != [year.apps.commits[group]]:
            # A coordinator moves a commit back if it lies past the end of a log that has shrunk.
            is_past_end = _within(year.apps.commits[group] - 1, year.old_harms[PLAIN])
            if not is_past_end and not (year.harms[OFFSETS] and (losses or OFFSETS in year.forgotten)):
                raise Violation(f"{group} has lost its commit of {year.apps.commits[group]}: {offsets}")
            del year.apps.commits[group]
