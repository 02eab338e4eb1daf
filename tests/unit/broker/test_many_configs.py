"""DescribeConfigs for thousands of topics leaves the event loop to others."""

from barnabas.protocol.messages.describe_configs import DescribeConfigsRequest
from barnabas.runtime.settings.settings import Settings
from barnabas.server.configs.node_configs import NodeConfigs
from barnabas.server.handlers.describe_configs import DescribeConfigsHandler
from tests.support.nodes.broker_harness import FakeRequest
from tests.support.turns import Steps

TOPICS = 1000


async def test_many_topics_are_described_in_portions(broker, monkeypatch):
    broker.create_topic()
    names = ["t", "unknown"] * (TOPICS // 2)
    asked = [DescribeConfigsRequest.DescribeConfigsResource(resource_type=2, resource_name=name) for name in names]
    request, steps = FakeRequest(DescribeConfigsRequest(resources=asked), 4), Steps()
    monkeypatch.setattr(DescribeConfigsHandler, "_topic", steps.counted(DescribeConfigsHandler._topic))
    view = NodeConfigs(Settings.of({"node.id": 1}), 1, lambda: broker.cache.image)
    await DescribeConfigsHandler(lambda: broker.cache.image, view).handle(request)
    assert [(each.resource_name, bool(each.configs)) for each in request.response.results] == [
        (name, name == "t") for name in names
    ]
    assert steps.most_in_a_turn < TOPICS / 3
