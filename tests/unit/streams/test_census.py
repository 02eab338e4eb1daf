"""Which placements of keys stop an application, and which must not."""

from hashlib import sha256

import pytest

from barnabas.client.columns import Columns
from barnabas.client.partitioner import BY_NAME
from barnabas.streams import App, MisplacedKeys
from barnabas.streams.task.copartition_check import CopartitionCheck

JAVA, RDKAFKA, SARAMA = BY_NAME["murmur2"], BY_NAME["consistent"], BY_NAME["fnv1a"]


def own(_, key, count):
    return sha256(key).digest()[0] % count


def census_of(build):
    app = App("shop")
    build(app.stream("a"), app.table("b"))
    return CopartitionCheck(app.topology(), {"a": 4, "b": 4}, "the cure")


def joining(a, b):
    a.join(b, max)


def grouping(a, _):
    a.group_by_key().count()


def write(census, topic, partitioner, numbers):
    for key in (b"%d" % number for number in numbers):
        census.see(Columns(topic, partitioner(topic, key, 4), [0, 1], [0, 0], [key, None], [b"", b""], [(), ()]))


@pytest.mark.parametrize("partitioner", [JAVA, RDKAFKA, SARAMA, own])
@pytest.mark.parametrize("build", [joining, grouping])
def test_any_one_partitioner_is_right(build, partitioner):
    census = census_of(build)
    for number in range(5000):
        write(census, "a", partitioner, [number, number // 2])
        write(census, "b", partitioner, [number + 7])


@pytest.mark.parametrize(("build", "second"), [(joining, "b"), (grouping, "a")])
@pytest.mark.parametrize("keys", [4, 5000])
def test_a_key_in_two_partitions_stops(build, second, keys):
    census = census_of(build)
    write(census, "a", RDKAFKA, range(keys))
    with pytest.raises(MisplacedKeys, match=r"one key is in both .* the cure"):
        write(census, second, JAVA, range(4))


def test_a_join_of_two_partitioners_stops_before_a_key_has_come_twice():
    census = census_of(joining)
    write(census, "a", RDKAFKA, range(50))
    with pytest.raises(MisplacedKeys, match="murmur2 has placed the keys of b, but not those of a"):
        write(census, "b", JAVA, range(50, 100))


def test_one_stray_among_many_keys_is_named():
    census = census_of(grouping)
    write(census, "a", JAVA, range(6000))
    keys = [b"%d" % number for number in range(6000, 7000)]
    column = [key for key in keys if JAVA("a", key, 4) == 0]
    assert not census.warning
    column[1] = next(key for key in keys if JAVA("a", key, 4) != 0)
    census.see(Columns("a", 0, [], [], column, [], []))
    assert "all keys of a." in census.warning


def test_a_grouping_takes_producers_that_share_no_key():
    census = census_of(grouping)
    write(census, "a", RDKAFKA, range(100))
    write(census, "a", JAVA, range(100, 200))


@pytest.mark.parametrize(
    "build", [lambda a, b: a.rekey(str).join(b, max), lambda a, b: a.to_table().join(b, max, on=str)]
)
def test_a_table_that_meets_a_repartition_topic_needs_murmur2(build):
    census = census_of(build)
    write(census, "a", RDKAFKA, range(100))
    write(census, "b", JAVA, range(100))
    with pytest.raises(MisplacedKeys, match="Java's partitioner"):
        write(census, "b", RDKAFKA, range(100, 104))
