"""How much of a log is the same on all replicas after the controllers were restored."""

from __future__ import annotations

from math import inf

from barnabas.broker.metadata_restore.agreed_offsets import CertainEnds, decode, encode
from barnabas.broker.metadata_restore.leader_claims import LEAP
from barnabas.metadata.maps import Map
from barnabas.metadata.records import PartitionRecord
from barnabas.metadata.topics import PartitionImage, Topic

ME, OTHER, THIRD = 1, 2, 3
KEY = (b"t" * 16, 0)


def state(leader: int, *isr: int, epoch: int = 0, elr: tuple[int, ...] = ()) -> PartitionImage:
    record = PartitionRecord(
        topic_id=KEY[0],
        partition_id=KEY[1],
        replicas=(ME, OTHER, THIRD),
        directories=(b"d" * 16,) * 3,
        isr=isr,
        elr=elr,
        leader=leader,
        leader_epoch=epoch,
        partition_epoch=epoch,
    )
    return PartitionImage.from_record(record, 0)


def ends(noted: int = 7) -> CertainEnds:
    found = CertainEnds(ME)
    found.begin({KEY: noted}, ())
    return found


def test_a_log_is_cut_once_when_another_replica_has_claimed_the_partition() -> None:
    found = ends()
    assert found.cut(state(OTHER, OTHER, epoch=5), latest_epoch=4) == inf
    assert found.cut(state(OTHER, OTHER, epoch=LEAP + 5), latest_epoch=4) == 7
    assert found.encode({KEY: 50}) == encode({KEY: 7}), "the truncation may never happen"
    found.was_cut(KEY)
    assert found.cut(state(THIRD, THIRD, epoch=LEAP + 6), latest_epoch=4) == inf
    assert found.encode({KEY: 50}) == encode({KEY: 50}), "the rest comes from the leader that claimed it"


def test_a_log_on_which_the_controllers_count_is_not_cut() -> None:
    found = ends()
    assert found.cut(state(-1, ME, epoch=LEAP), latest_epoch=0) == inf
    assert found.cut(state(OTHER, OTHER, ME, epoch=LEAP), latest_epoch=0) == inf
    assert found.cut(state(OTHER, OTHER, epoch=LEAP, elr=(ME,)), latest_epoch=0) == inf
    assert found.cut(state(OTHER, OTHER, epoch=LEAP), latest_epoch=0) == 7


def test_all_is_certain_when_all_were_in_sync() -> None:
    found = ends()
    assert found.encode({KEY: 50}) == encode({KEY: 7})
    found.heed(state(ME, ME, OTHER))
    assert found.encode({KEY: 50}) == encode({KEY: 7})
    found.heed(state(ME, ME, OTHER, THIRD))
    assert found.encode({KEY: 50}) == encode({KEY: 50})
    assert found.cut(state(OTHER, OTHER, epoch=LEAP), latest_epoch=0) == inf


def test_nothing_of_a_new_replica_is_certain_and_all_of_one_in_doubt() -> None:
    found = CertainEnds(ME)
    assert found.cut(state(OTHER, OTHER, epoch=LEAP), latest_epoch=0) == 0
    found.begin({KEY: 7}, [KEY])
    assert found.cut(state(OTHER, OTHER, epoch=LEAP), latest_epoch=0) == inf


def test_the_note_is_read_back() -> None:
    assert decode(encode({KEY: 7, (b"u" * 16, 3): 0})) == {KEY: 7, (b"u" * 16, 3): 0}
    assert decode(None) is None
    assert decode(b"0\n1\nnonsense\n") is None


def test_the_ends_of_a_deleted_topic_are_forgotten() -> None:
    found = ends()
    found.forget([Topic("orders", KEY[0], Map({0: state(ME, ME)}))])
    assert found.encode({KEY: 50}) == encode({KEY: 0})
