"""An application that makes its producer and serializer at import passes all of its tests."""

import subprocess
import sys
from dataclasses import make_dataclass

import pytest

from barnabas.client.schemas import AvroSerializer, Reference, Schema, SchemaDeserializer, SchemaRegistry
from barnabas.testing import kafka

INI = """
[pytest]
barnabas_bootstrap_env = SHOP_KAFKA
barnabas_schema_registry_env = SHOP_REGISTRY
"""

EARLY_PLUGIN = """
def pytest_load_initial_conftests():  # pytest-django reads the settings here
    import shop
"""

SHOP = """
import os
from dataclasses import dataclass

from barnabas.client.blocking import Producer
from barnabas.client.schemas import AvroSerializer

@dataclass
class Order:
    book: str

producer = Producer(os.environ["SHOP_KAFKA"], value_serializer=AvroSerializer(os.environ["SHOP_REGISTRY"])).open()
"""

TESTS = """
import pytest
from barnabas.client.schemas import SchemaDeserializer
from shop import Order, producer

@pytest.mark.parametrize("topic", ["orders", "orders", "returns"])
def test_an_order_is_sent(barnabas, topic):
    producer.send(topic, Order("Emma"))
    assert barnabas.values(topic, value=SchemaDeserializer(barnabas.schema_registry, Order)) == [Order("Emma")]
"""


@pytest.mark.long
def test_the_addresses_are_there_before_the_settings_are_read(tmp_path):
    for name, text in {"pytest.ini": INI, "early.py": EARLY_PLUGIN, "shop.py": SHOP, "test_shop.py": TESTS}.items():
        (tmp_path / name).write_text(text, encoding="utf-8")
    command = [sys.executable, "-m", "pytest", "-q", "-p", "early"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode, "3 passed" in done.stdout) == (0, True), done.stdout + done.stderr


@pytest.mark.long
def test_a_reset_forgets_subjects_and_keeps_ids():
    item = Schema('{"type": "enum", "name": "Item", "symbols": ["tea"]}')
    order = '{"type": "record", "name": "Order", "fields": [{"name": "item", "type": "Item"}]}'
    order = Schema(order, references=(Reference("Item", "item", 1),))
    with kafka() as running:
        url = running.schema_registry
        registry = SchemaRegistry(url).blocking
        first = registry.register("item", item)
        data = AvroSerializer(url, schema=order)({"item": "tea"}, "orders")
        registry.set_config({"compatibility": "NONE"})
        running.reset()

        assert (running.schema_registry, registry.subjects(deleted=True), registry.uses(first)) == (url, [], [])
        assert registry.config()["compatibilityLevel"] == "BACKWARD"
        other = AvroSerializer(url)(make_dataclass("Other", [])(), "orders")
        assert (other[:5] != data[:5], registry.versions("orders-value")) == (True, [1])
        assert SchemaDeserializer(url)(data, "orders") == {"item": "tea"}
        assert (registry.register("item", item), registry.versions("item")) == (first, [1])


@pytest.mark.long
def test_a_cluster_with_a_directory_keeps_its_schemas(tmp_path):
    with kafka(directory=tmp_path) as running:
        SchemaRegistry(running.schema_registry).blocking.register("names", Schema('"string"'))
    with kafka(directory=tmp_path) as running:
        assert SchemaRegistry(running.schema_registry).blocking.subjects() == ["names"]
