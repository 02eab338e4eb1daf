"""A controller's audit log has the requests of clients that connect to it directly."""

from __future__ import annotations

import json

from barnabas.protocol.messages.delete_topics import DeleteTopicsRequest
from barnabas.protocol.types import uuid_text
from tests.support.clusters.in_process import in_process_cluster, until


async def test_a_topic_that_is_deleted_by_its_id_is_logged_by_name(tmp_path):
    file = tmp_path / "audit.log"

    def deletions():
        lines = file.read_text().split("\n")[:-1] if file.exists() else []
        return [event for event in map(json.loads, lines) if event.get("request") == "DeleteTopics"]

    async with in_process_cluster(tmp_path, barnabas_audit_log_file=file) as cluster:
        await cluster.create_topic("orders", replicas=1)
        topic_id = (await cluster.metadata("orders", of=1)).topic_id
        topic = DeleteTopicsRequest.DeleteTopicState(name=None, topic_id=topic_id)
        await cluster.ask_controller(DeleteTopicsRequest(topics=[topic], timeout_ms=60_000))
        await until(lambda: bool(deletions()))
    assert deletions()[0]["asked"] == {"topics": [{"topic_id": uuid_text(topic_id), "name": "orders"}]}
