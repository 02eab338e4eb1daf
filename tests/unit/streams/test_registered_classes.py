"""Structs and pydantic models with a registered schema, through topics and stores."""

from datetime import date

import msgspec
import pydantic
import pytest

from barnabas.streams import App
from barnabas.streams.serdes import avro, json_schema
from tests.support.registry.registry_server import registry_in_thread


class SaleModel(pydantic.BaseModel):
    day: date


class SaleStruct(msgspec.Struct, rename="upper"):
    day: date


@pytest.mark.parametrize("format", [avro, json_schema])
@pytest.mark.parametrize("kind", [SaleModel, SaleStruct])
def test_a_value_passes_through_an_application(format, kind):
    with registry_in_thread() as url:
        app, sale = App("app"), kind(day=date(2020, 1, 1))
        app.stream("in", value=format(url, kind)).repartition().to("out")
        with app.test() as t:
            t.send("in", sale, key="tea")
            assert t.items("out") == [("tea", sale)]
