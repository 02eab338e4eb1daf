"""Directories that earlier releases wrote open whole: each folder of `formats` is one format, written by
`tests/support/releases/format_writer.py` with the release that had it.
Broker 2 was killed, all else was stopped in order.
"""

from __future__ import annotations

import json
import shutil
from contextlib import closing
from functools import partial

import pytest
import trio

from barnabas.client import Acl, AclOperation, AclResource, Admin, BrokerError, Consumer, Producer
from barnabas.client.admin import TOPIC, QuotaEntity
from barnabas.client.cluster import Cluster
from barnabas.metadata.features import PREVIOUS_LEVELS
from barnabas.net.http.client import exchange
from barnabas.net.http.conversation import Request
from barnabas.registry.process import run_registry
from barnabas.registry.settings import RegistrySettings
from tests.support.cli.command_harness import run_here
from tests.support.releases.stored_nodes import copy_of, formats, running
from tests.support.sql.engines import until

pytestmark = pytest.mark.cluster

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
ORDERS = sorted(f"order {n} by {codec} ".encode() * 4 for codec in CODECS for n in range(10))


@pytest.fixture(params=formats())
def site(request, tmp_path):
    return copy_of(request.param, tmp_path / "cluster")


async def values(cluster, topic, partitions=1, **settings):
    """The values that a topic holds now."""
    async with Consumer(cluster, **settings) as consumer:
        await consumer.assign({(topic, index): "earliest" for index in range(partitions)}, stop_at_end=True)
        return [record.value async for record in consumer]


async def check_all_is_there(site, cluster):
    assert sorted(await values(cluster, "orders", 2)) == ORDERS
    assert set(await values(cluster, "latest")) >= {b"v3", b"v4", b"v5", b"after the crash"}
    assert await values(cluster, "payments", isolation_level="read_committed") == [b"commit 0", b"commit 2"]
    async with Admin(cluster) as admin:
        stored = {folder.name.removesuffix("-0") for folder in site.home.glob("broker-1/data/[!_]*-0")}
        assert {topic.name for topic in await admin.list_topics() if not topic.name.startswith("_")} == stored
        assert "gone" not in stored
        for group in ("readers", "watchers"):
            committed = await admin.group_offsets(group)
            assert {place: each.offset for place, each in committed.items()} == {("orders", 0): 20, ("orders", 1): 25}
        settings = {each.name: each.value for each in (await admin.describe_configs(TOPIC, ["orders"]))["orders"]}
        assert settings["retention.ms"] == "-1"
        assert "payer" in [each.transactional_id for each in await admin.list_transactions()]


async def test_the_cluster_raises_its_features_by_itself(site):
    async def levels():
        found = await admin.describe_features()
        return {name: found[name].level for name in PREVIOUS_LEVELS}

    for _ in range(2):
        async with running(site) as cluster, Admin(cluster) as admin:
            await until(levels, PREVIOUS_LEVELS)
            await check_all_is_there(site, cluster)


async def test_everything_is_there_and_goes_on(site):
    async with running(site) as cluster:
        await check_all_is_there(site, cluster)
        async with Producer(cluster) as producer:
            for topic, offset in (("orders", 25), ("latest", 7)):
                assert (await producer.send(topic, b"new", key=b"new", partition=0)).offset == offset
        async with Producer(cluster, transactional_id="payer") as producer, producer.transaction():
            await producer.send("payments", b"commit 3")
    async with running(site) as cluster:
        assert b"new" in await values(cluster, "orders", 2)
        committed = await values(cluster, "payments", isolation_level="read_committed")
        assert committed == [b"commit 0", b"commit 2", b"commit 3"]


@pytest.mark.parametrize("site", formats(since=6), indirect=True)
async def test_a_backup_of_the_metadata_is_restored(site):
    controller = site.home / "controller-101"
    shutil.rmtree(controller / "data")
    file = site.home / "restored.properties"
    file.write_text(f"{(controller / 'controller.properties').read_text()}log.dirs={controller / 'data'}\n")
    restore = ("metadata", "restore", str(site.home / "backups" / "metadata.tar"), "--config", str(file), "--yes")
    done = await trio.to_thread.run_sync(run_here, *restore)
    assert done.returncode == 0, done.stderr
    async with running(site) as cluster:
        await check_all_is_there(site, cluster)


def login(cluster, user, password, **more):
    settings = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "SCRAM-SHA-512", **more}
    return Cluster("127.0.0.1:21310", network=cluster._network, sasl_username=user, sasl_password=password, **settings)


@pytest.mark.parametrize("site", formats(since=2), indirect=True)
async def test_users_keep_their_passwords_permissions_quotas_and_tokens(site):
    token = json.loads((site.home / "answers.json").read_text())["token"]
    assert len(list(site.home.glob("controller-*/data/__cluster_metadata-0/*.checkpoint"))) > 1
    for _ in range(2):  # the second start reads what this release made of the files
        async with running(site) as cluster, Admin(cluster) as admin:
            assert await admin.describe_users() == {"alice": {"SCRAM-SHA-512": 4096}, "bob": {"SCRAM-SHA-256": 8192}}
            assert await admin.describe_acls() == [Acl(AclResource.TOPIC, "orders", "User:alice", AclOperation.READ)]
            assert await admin.describe_quotas() == {QuotaEntity(user="alice"): {"producer_byte_rate": 1_000_000}}
            async with login(cluster, "alice", "alice's password") as alice, Admin(alice) as hers:
                assert sorted(await values(alice, "orders", 2)) == ORDERS
                [kept] = await hers.describe_delegation_tokens()
                assert (kept.id, kept.password) == (token["id"], token["password"])
            async with login(cluster, token["id"], token["password"], sasl_tokenauth=True) as by_token:
                assert sorted(await values(by_token, "orders", 2)) == ORDERS
            async with login(cluster, "bob", "bob's password", sasl_mechanism="SCRAM-SHA-256") as bob:
                with pytest.raises(BrokerError, match="TOPIC_AUTHORIZATION_FAILED"):
                    await values(bob, "orders", 2)


async def ask_registry(network, method, path, body=None):
    content = b"" if body is None else json.dumps(body).encode()
    request = Request(method, path, [("Content-Type", "application/json")], content)
    with closing(await network.connect("127.0.0.1", 8081)) as transport:
        return json.loads((await exchange(transport, "127.0.0.1", request)).body)


@pytest.mark.parametrize("site", formats(since=2), indirect=True)
async def test_the_registry_answers_as_before_and_takes_new_versions(site):
    answers = json.loads((site.home / "answers.json").read_text())["registry"]
    async with running(site) as cluster, trio.open_nursery() as nursery:
        await nursery.start(run_registry, RegistrySettings("", "127.0.0.1:8081"), cluster, cluster._network)
        ask = partial(ask_registry, cluster._network)
        assert [{**each, "answer": await ask(*each["question"])} for each in answers] == answers
        wider = '{"type": "record", "name": "Order", "fields": [{"name": "n", "type": "double"}]}'
        assert (await ask("POST", "/subjects/orders-value/versions", {"schema": wider}))["id"] == 8
        assert (await ask("POST", "/subjects/orders-value/versions", {"schema": '"string"'}))["error_code"] == 40901
        nursery.cancel_scope.cancel()
