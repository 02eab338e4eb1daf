"""Harm to several replicas, reasons to wait, and crashes during a repair."""

import errno
from functools import partial
from itertools import count

import pytest
import trio

from barnabas.broker.repair import replica_repair
from barnabas.broker.repair.scrubber import Scrubber
from barnabas.client.config_kinds import TOPIC
from barnabas.operations.repairs import acknowledge_losses, list_losses, retry_repairs
from tests.simulation.scripted.power_cuts import cut_power_under_services
from tests.simulation.scripted.script import until
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.cluster import DIRECTORY
from tests.simulation.world.disk import Loss
from tests.simulation.year import events, files
from tests.simulation.year.applications import PLAIN, TIERED, TIMEOUT, TRANSACTIONAL
from tests.simulation.year.audit import audit, flaws
from tests.simulation.year.stage import AGE, RUNNING, SCRUB_INTERVAL, STOPPED, play
from tests.simulation.year.together import goes_on, last_leader_loses_its_folder, on_two_nodes

pytestmark = pytest.mark.costly

LONG = 30
"""Simulated seconds: several rounds of the scrubber."""


def damage(node, number):
    files.segments(node, PLAIN)[number].inode.data[100] ^= 1


async def waiting(year):
    return {each.topic for each in await year.reported("repairs") if each.problem and each.waits_for}


@pytest.mark.parametrize("roles", [(0, 1), (1, 0), (1, 2)], ids=str)
def test_two_replicas_damaged_at_different_offsets_lose_nothing(roles):
    async def script(year):
        for role, number in zip(roles, (1, 3), strict=True):
            damage(year.by_role(PLAIN)[role], number)
        await goes_on(year)

    play(1, 3, script)


def test_the_same_old_files_removed_everywhere_are_reported():
    async def script(year):
        year.may_lose = True
        for node in year.nodes:
            oldest = files.segments(node, PLAIN)[0]
            del files.folder(node, PLAIN)[oldest.name]
            year.harm(PLAIN, oldest.start, oldest.end)
        await goes_on(year)
        assert await year.reported("losses")

    play(1, 3, script)


def test_the_last_in_sync_replica_leads_until_its_peer_is_back():
    async def script(year):
        leader, peer = await on_two_nodes(year)
        async with year.meanwhile(peer, STOPPED):
            damage(leader, 1)
            await trio.sleep(LONG)
            assert year.state_of(PLAIN).leader == leader.id
            assert await waiting(year) == {PLAIN}
            assert not await year.reported("losses")
        await goes_on(year)

    play(1, 3, script)


def test_the_only_two_replicas_mend_each_other():
    async def script(year):
        for node, number in zip(await on_two_nodes(year), (1, 3), strict=True):
            damage(node, number)
        await goes_on(year)

    play(1, 3, script)


def test_the_best_log_leads_when_no_replica_is_known_to_be_complete():
    last_leader_loses_its_folder(1)


def test_the_bucket_mends_an_only_replica():
    async def script(year):
        year.may_lose = False
        # Otherwise retention may delete the corrupt segment before the scrubber reads it.
        await year.admin(lambda admin: admin.alter_configs(TOPIC, {TIERED: {"local.retention.ms": "600000"}}))
        files.segments(*year.nodes, TIERED)[-2].inode.data[100] ^= 1
        await goes_on(year)
        assert copied

    copied, copy = [], replica_repair.ReplicaRepair._copy
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(replica_repair.ReplicaRepair, "_copy", lambda *given: copied.append(given) or copy(*given))
        play(1, 1, script, settings={SCRUB_INTERVAL: 500})


def test_a_repair_that_keeps_failing_ends_until_a_user_asks_again(monkeypatch):
    async def script(year):
        tries = []
        monkeypatch.setattr(replica_repair, "salvage", lambda *_: tries.append(1) or iter(()))
        damage(year.by_role(PLAIN)[1], 1)
        await trio.sleep(4 * LONG)
        assert (len(tries), await waiting(year)) == (5, {PLAIN})
        monkeypatch.undo()
        assert not await year.admin(lambda admin: retry_repairs(admin, [PLAIN], accepts_loss=False))
        await goes_on(year)

    play(1, 3, script)


def test_a_loss_and_its_file_stay_through_a_restart_until_it_is_acknowledged():
    async def script(year):
        await events.flipped_bit(year, *year.nodes, PLAIN, RUNNING)
        await goes_on(year)
        for is_reported in True, False:
            await events.restart(year, *year.nodes, PLAIN, STOPPED)
            await goes_on(year)
            losses = await year.admin(list_losses)
            assert bool(losses) == any(".damaged" in name for name in files.folder(*year.nodes, PLAIN)) == is_reported
            await year.admin(partial(acknowledge_losses, losses=losses))

    play(1, 1, script)


def test_bad_blocks_in_small_files_lose_nothing():
    async def script(year):
        (node,) = year.nodes
        async with year.meanwhile(node, STOPPED):
            for path, inode in node.platters[DIRECTORY].files():
                if path.endswith(("epoch-checkpoint", ".metadata", ".snapshot", ".aborts", "repair-state")):
                    inode.unreadable = range(len(inode.data))
        await goes_on(year)

    play(1, 1, script)


def test_without_room_a_user_gives_up_the_whole_segment():
    async def script(year):
        (node,) = year.nodes
        replicas_of(node).disk_space.keep_free(1 << 62)
        await events.unreadable_block(year, node, PLAIN, RUNNING)
        await trio.sleep(LONG)
        assert await waiting(year) == {PLAIN}
        assert not await year.admin(lambda admin: retry_repairs(admin, [PLAIN], accepts_loss=True))
        replicas_of(node).disk_space.keep_free(None)
        await goes_on(year)

    play(1, 1, script)


def test_an_only_controller_without_its_log_begins_no_empty_cluster():
    async def script(year):
        (node,) = year.nodes
        folder, name = node.platters["/metadata"].root.names["__cluster_metadata-0"].names, f"{0:020d}.log"
        async with year.meanwhile(node, STOPPED):
            kept, node.may_fail = folder.pop(name), True
        await trio.sleep(5)
        assert not year.cluster.is_ready()
        await node.kill()
        folder[name] = kept
        node.start()
        await goes_on(year)

    play(1, 1, script)


def test_the_scrubber_goes_on_where_it_was_after_a_restart(monkeypatch):
    async def script(year):
        (node,) = year.nodes
        await until(lambda: PLAIN in seen, 2000, "the scrubber does not reach the topic")
        await events.restart(year, node, PLAIN, STOPPED)
        seen.clear()
        await until(lambda: bool(seen), 2000, "the scrubber does not go on")
        assert seen[0] == PLAIN

    seen, check = [], Scrubber._check
    monkeypatch.setattr("barnabas.broker.repair.scrubber._SAVE_SECONDS", 0.01)
    monkeypatch.setattr(Scrubber, "_check", lambda own, log, each: seen.append(log.topic) or check(own, log, each))
    play(1, 1, script, settings={SCRUB_INTERVAL: 80_000, "barnabas.log.scrub.bytes.per.second": 50_000})


def test_the_services_go_on_after_a_power_cut():
    async def script(year):
        await cut_power_under_services(year.cluster, cuts=1)
        # The broker cannot know that each write to a checkpoint topic was synced.
        losses = [
            each for each in await year.reported("losses") if "witness" not in each.topic or each.start < each.end
        ]
        assert not [each for each in losses if "schemas" in each.topic or "config" in each.topic]

    play(1, 1, script)


@pytest.mark.parametrize("how", ["absent", "not in log.dirs"])
def test_a_disk_that_may_return_is_waited_for(how):
    async def script(year):
        (node,), both = year.nodes, {"log.dirs": f"{DIRECTORY},/other"}
        async with year.meanwhile(node, STOPPED):
            node.configure(both)
            node.format(None)
        await audit(year)
        async with year.meanwhile(node, STOPPED):
            if how == "absent":
                node.platters[DIRECTORY].failing = errno.EIO
            else:
                node.configure({"log.dirs": "/other"})
        await trio.sleep(LONG)
        assert year.leader(PLAIN, 0) is None
        assert not await year.reported("losses")
        async with year.meanwhile(node, STOPPED):
            node.platters[DIRECTORY].failing = None
            node.configure(both)
        await goes_on(year)

    play(1, 1, script)


@pytest.mark.parametrize("event", [events.middle_removed, events.folder_removed, events.disk_replaced])
def test_a_setting_makes_the_only_replica_wait(event):
    setting = "barnabas.log.continue.after.loss"

    async def script(year):
        (node,) = year.nodes
        await event(year, node, PLAIN, STOPPED)
        await trio.sleep(LONG)
        assert not await year.reported("losses")
        assert PLAIN in await waiting(year)
        with pytest.raises(trio.TooSlowError):
            await year.read(PLAIN, 0)
        async with year.meanwhile(node, STOPPED):
            node.configure({setting: None})
        await goes_on(year)

    play(1, 1, script, settings={setting: False})


async def _crash_in_repair(event, state, loss, changes, year):
    """Returns whether the repair had that many changes of the data disk."""
    node, made = year.by_role(TRANSACTIONAL)[0], count()
    await event(year, node, TRANSACTIONAL, state)
    node.before_each_change(lambda disk: disk is node.platters[DIRECTORY] and next(made) == changes and node._die())
    with trio.move_on_after(TIMEOUT):
        while not node.ended.is_set() and any(flaws(year)):  # noqa: ASYNC110 - nodes have no event for this
            await trio.sleep(1)
    await trio.sleep(AGE)
    node.before_each_change(None)
    if has_died := next(made) > changes:
        await node.kill()
        if loss:
            node.lose_unsynced(year.rng, loss)
        node.start()
    await goes_on(year)
    return has_died


@pytest.mark.proof
@pytest.mark.parametrize("loss", [None, Loss.ANY], ids=["kill", "power_cut"])
@pytest.mark.parametrize(("event", "state"), [(events.zeroed_block, RUNNING), (events.middle_removed, STOPPED)])
@pytest.mark.parametrize("nodes", [1, 3])
def test_a_crash_at_each_change_of_a_repair_loses_nothing_more(nodes, event, state, loss):
    for changes in count():
        if not play(1, nodes, partial(_crash_in_repair, event, state, loss, changes), title=f"change {changes}"):
            break
    assert changes > 0
