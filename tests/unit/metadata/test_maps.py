"""The persistent map behaves like a dict that is copied for each change."""

import pickle
import random

import pytest

from barnabas.metadata.maps import Map


@pytest.mark.parametrize("keys", [20, 100, 9000])
@pytest.mark.parametrize("kind", [int, str])
def test_every_version_stays_equal_to_its_twin(keys, kind):
    chance = random.Random(keys)
    versions = [(Map(), {})]
    for step in range(15):
        changes = {kind(chance.randrange(keys)): step for _ in range(keys // 10)}
        gone, other = next(iter(changes)), kind(chance.randrange(keys))
        ours, theirs = versions[-1]
        versions.append((ours := ours.update(changes), theirs := theirs | changes))
        versions.append((ours := ours.delete(gone), theirs := {key: it for key, it in theirs.items() if key != gone}))
        versions.append((ours.set(other, None), theirs | {other: None}))
    for ours, theirs in versions:
        assert (len(ours), dict(ours.items())) == (len(theirs), dict(theirs.items()))
        assert list(ours.values()) == [ours[key] for key in ours]
        for key in map(kind, range(20)):
            assert (key in ours, ours.get(key, "none")) == (key in theirs, theirs.get(key, "none"))


def test_brokers_are_listed_by_their_ids_in_whatever_order_they_came():
    assert list(Map({3: ""}).set(1, "").set(2, "")) == [1, 2, 3]


def test_maps_are_values():
    grown = Map(dict.fromkeys(range(65))).delete(64)
    assert len({grown, Map(dict.fromkeys(range(64))), pickle.loads(pickle.dumps(grown))}) == 1
    assert grown != grown.set(1, "other")
    with pytest.raises(KeyError):
        grown.delete(64)


def test_a_change_shares_all_other_buckets():
    before = Map(dict.fromkeys(range(10_000)))
    copied = [new for old, new in zip(before.buckets, before.set(5, "").buckets, strict=True) if old is not new]
    assert 0 < sum(map(len, copied)) < 200
