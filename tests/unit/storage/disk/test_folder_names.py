"""Which folders of a log directory are a broker's own, by their names."""

from __future__ import annotations

import pytest

from barnabas.storage.disk.folder_names import DELETED, STRAY, is_claimed, is_segment, mark_of, marked, partition_of

ID = 0x5B1F << 100


@pytest.mark.parametrize(
    ("folder", "partition"),
    [
        ("orders-0", ("orders", 0)),
        ("a-b-12", ("a-b", 12)),
        ("orders.old-0", ("orders.old", 0)),
        ("__consumer_offsets-49", ("__consumer_offsets", 49)),
        ("orders-007", None),
        ("orders-+1", None),
        ("orders-٣", None),
        ("orders", None),
        ("-0", None),
        ("my orders-0", None),
        ("orders-0.bak", None),
        ("orders-0\n", None),
    ],
)
def test_a_partitions_folder_has_the_name_that_kafka_gives_it(folder, partition):
    assert partition_of(folder) == partition


def test_a_mark_is_read_as_it_is_written():
    for mark in (DELETED, STRAY):
        folder = marked("orders-0", ID, mark)
        assert folder == f"orders-0.{ID:032x}{mark}"
        assert mark_of(folder) == ("orders-0", mark)
        assert partition_of(folder) is None
        assert is_claimed(folder)


@pytest.mark.parametrize("folder", ["photos-to-delete", "orders-0-stray", "orders-0.5b1f-delete", "x.delete", "a b"])
def test_what_people_call_their_folders_is_no_mark(folder):
    assert mark_of(folder) is None
    assert not is_claimed(folder)


def test_a_long_topic_is_cut_and_not_its_partition():
    name = marked("t" * 249 + "-1234567", ID, STRAY)
    assert len(name) == 255
    assert name.endswith(f"t-1234567.{ID:032x}{STRAY}")


def test_segments():
    assert is_segment("00000000000000000042.log")
    assert not is_segment("00000000000000000042.index")
    assert not is_segment("42.log")
