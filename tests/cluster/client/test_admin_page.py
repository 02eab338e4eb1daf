"""docs/applications/admin.md: its examples run as they stand, and do what the page says."""

from __future__ import annotations

import ast
import re

import pytest
import trio
from docgen import DOCS

from barnabas.client import Admin, blocking
from barnabas.client.admin import QuotaEntity
from barnabas.testing import embedded
from tests.support.client.guide import run_example
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster

PAGE = DOCS / "applications" / "admin.md"
PROGRAM, *EXAMPLES = re.findall(r"```python\n(.*?)```", PAGE.read_text(encoding="utf-8"), re.DOTALL)
WITH_AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


async def run_examples(bootstrap):
    async with Admin(bootstrap) as admin:
        for example in EXAMPLES:
            code = compile(example, str(PAGE), "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
            await eval(code, {"admin": admin, "trio": trio})


def test_the_examples_do_what_the_page_says(capsys):
    with embedded(settings=WITH_AUTHORIZER) as bootstrap, blocking.Admin(bootstrap) as admin:
        run_example(PROGRAM, bootstrap)
        with blocking.Producer(bootstrap) as producer:
            producer.send("shipments", b"a parcel", partition=0)
        trio.run(run_examples, bootstrap)

        printed = capsys.readouterr().out
        assert "Error" not in printed
        for line in ("shipments exists", "created refunds with 2 partitions", "dispatch Empty lag 1", "bytes free"):
            assert line in printed
        topics = {topic.name: len(topic.partitions) for topic in admin.list_topics() if not topic.internal}
        assert topics == {"shipments": 6, "refunds": 2}
        settings = {each.name: each.value for each in admin.describe_configs("topic", "shipments")["shipments"]}
        assert (settings["retention.ms"], settings["retention.bytes"]) == ("86400000", "10000000000")
        assert admin.list_offsets({("shipments", 0): "earliest"})["shipments", 0].offset == 1
        eventually(lambda: admin.describe_quotas() == {QuotaEntity(user="courier"): {"consumer_byte_rate": 1e7}})
        assert {acl.name for acl in admin.describe_acls()} == {"shipments", "dispatch"}
        assert list(admin.describe_users()) == ["courier"]
