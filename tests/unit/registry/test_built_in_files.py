"""The descriptors that Barnabas ships are those of Confluent's client."""

from importlib import import_module

import pytest

from barnabas.schemas.protobuf.built_in import built_in


@pytest.mark.parametrize("name", ["meta", "type/decimal", "type/variant"])
def test_confluents_files(name):
    theirs = import_module(f"confluent_kafka.schema_registry.confluent.{name.replace('/', '.')}_pb2").DESCRIPTOR
    ours = built_in(f"confluent/{name}.proto")
    ours.name = theirs.name
    assert ours.SerializeToString() == theirs.serialized_pb


@pytest.mark.parametrize("name", ["protobuf/descriptor", "protobuf/timestamp", "protobuf/struct", "type/date"])
def test_googles_files(name):
    theirs = import_module(f"google.{name.replace('/', '.')}_pb2").DESCRIPTOR
    ours = built_in(f"google/{name}.proto")
    assert ours == type(ours).FromString(theirs.serialized_pb)
