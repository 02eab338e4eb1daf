"""A batch of a megabyte that expands to hundreds costs a broker little memory, and other clients go on meanwhile."""

import re
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.records.compression import Compression
from barnabas.testing import cluster
from tests.support.clusters.wire import Wire, leader_address, produce
from tests.support.protocol.bombs import bomb
from tests.support.workloads.producer import create_topic

pytestmark = [pytest.mark.cluster, pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")]


@pytest.fixture(scope="module")
def one():
    with cluster(brokers=1, controllers=1, settings={"barnabas.record.validation": "full"}) as running:
        create_topic(running.bootstrap, "t", replication=1)
        leader_address(running.bootstrap, "t")
        yield running


def megabytes(node, field):
    return int(re.search(rf"{field}:\s*(\d+)", Path(f"/proc/{node.pid}/status").read_text())[1]) / 1024


@pytest.mark.costly
@pytest.mark.parametrize(
    ("codec", "count", "size", "code"),
    [
        (Compression.GZIP, 1, 900 << 20, ErrorCode.MESSAGE_TOO_LARGE),
        (Compression.ZSTD, 900, 1 << 20, ErrorCode.MESSAGE_TOO_LARGE),
        (Compression.LZ4, 1, 200 << 20, ErrorCode.NONE),
        (Compression.SNAPPY, 20, 1 << 20, ErrorCode.NONE),
    ],
    ids=["gzip", "zstd", "lz4", "snappy"],
)
def test_a_bomb_costs_less_than_64_megabytes(one, codec, count, size, code):
    data, small = bomb(codec, count, size), bomb(Compression.NONE, 1, 10)
    before = megabytes(one.brokers[0], "VmRSS")
    with Wire(one.bootstrap) as bomber, Wire(one.bootstrap) as bystander, ThreadPoolExecutor(1) as thread:
        answer = thread.submit(produce, bomber, "t", data)
        while not answer.done():
            assert produce(bystander, "t", small).error_code == ErrorCode.NONE
    assert answer.result().error_code == code
    assert "max.message.bytes" not in (answer.result().error_message or ""), "the batch was refused unopened"
    assert megabytes(one.brokers[0], "VmHWM") - before < 64
