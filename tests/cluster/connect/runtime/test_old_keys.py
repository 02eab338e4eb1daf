"""A change source that does not know the keys in its topic."""

import pytest

from barnabas.connect import Settings, Source, SourceRecord
from barnabas.connect.data import Schema
from tests.support.connect.tasks import make_worker, running, until
from tests.support.logs import capture_logs

pytestmark = pytest.mark.cluster


class Captured(Source[Settings]):
    on_key_change = "fail"

    def start(self, offsets):
        self.waiting = ["one", "two"]

    def poll(self):
        return [SourceRecord(self.waiting.pop(), "row", "key", None, Schema("string"))] if self.waiting else []


async def test_a_task_warns_once_if_it_has_no_memory_of_a_topics_keys(bootstrap, name, tmp_path):
    config = {"name": name, "connector.class": "Captured", "transforms": "r", "transforms.r.type": "RegexRouter"}
    config |= {"transforms.r.regex": ".*", "transforms.r.replacement": name}

    async def warned(config):
        with capture_logs(every_thread=True) as logs:
            async with running(worker, config) as task:
                await until(lambda: task.statistics.records_written == 2)
        return [each["topic"] for each in logs if "earlier keys" in each["event"]]

    async with make_worker(bootstrap, [Captured], {"offset.storage.file.filename": str(tmp_path / "o")}) as worker:
        assert await warned(config) == []
        assert await warned(config) == []
        await worker.reset_offsets(config)
        assert await warned(config) == [name]
        assert await warned(config) == []
        assert await warned(config | {"name": f"{name}-new"}) == [name]
