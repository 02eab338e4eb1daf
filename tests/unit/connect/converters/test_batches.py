"""Records that are converted together get the bytes and the errors that each would get alone."""

from decimal import Decimal

import pytest

from barnabas.connect import DataError, Header, Schema, Source, SourceRecord
from barnabas.connect.converters.json import JsonConverter
from barnabas.connect.runtime.allowed_paths import AllowedPaths
from barnabas.connect.runtime.pipeline import Pipeline
from barnabas.connect.runtime.plan import Reading
from barnabas.connect.runtime.plugins import Plugins
from barnabas.connect.runtime.settings import WorkerSettings
from tests.support.connect.samples import ADDRESS, EVERY_TYPE, INT32, KEY, ORDER, ROW, plugin

WIDE = Schema.struct(
    {
        **EVERY_TYPE.fields,
        "größe 😀": Schema("float64", default=1e9),
        "row": ROW,
        "homes": Schema.array(ADDRESS, optional=True),
        "usual": ADDRESS.replace(optional=True, default={"city": "Rome"}),
        "quoted": Schema.struct({'a"b': INT32}, optional=True),
        "empty": Schema.struct({}, optional=True),
    }
)
SINGLES = (None, True, 1, 2**63, 1.5, float("nan"), "1", "\x1f", "\ud800", Decimal("1.234"), {}, {"id": 1}, {'a"b': 1})
NESTED = ({"city": "x", "street": "y"}, [{"city": "x"}], [{"city": "x", "street": "y"}])
BROKER = {"bootstrap.servers": "127.0.0.1:1"}


class Quiet(Source):
    pass


def outcome(function, *arguments):
    try:
        return function(*arguments)
    except DataError:
        return None


@pytest.mark.parametrize(
    "config", [{}, {"schemas.enable": False, "decimal.format": "NUMERIC", "replace.null.with.default": False}]
)
def test_any_value_in_any_field(config):
    converter, good = plugin("JsonConverter", config), {"größe 😀": 2.0, **ORDER}
    first = converter.encode("t", WIDE, good)
    for name in (*WIDE.fields, "unknown"):
        without = {key: value for key, value in good.items() if key != name}
        for row in (without, *(good | {name: value} for value in (*SINGLES, *NESTED, *ORDER.values()))):
            before, alone = repr(row), outcome(converter.encode, "t", WIDE, row)
            together = outcome(converter.encode_all, "t", WIDE, [good, row])
            assert together == (alone and [first, alone]), (name, row.get(name))
            assert repr(row) == before


def test_a_subclass_that_writes_other_bytes_is_asked_for_each_value():
    class Reversing(JsonConverter):
        def encode(self, topic, schema, value):
            return super().encode(topic, schema, value)[::-1]

    assert Reversing(JsonConverter.settings_class.parse({})).encode_all("t", KEY, [{"id": 1}]) is None


@pytest.mark.parametrize(("bad", "tolerance", "count"), [(None, "none", 300), (270, "none", 270), (270, "all", 299)])
def test_a_poll_keeps_its_order_and_only_its_bad_record_fails(bad, tolerance, count):
    config = {"name": "n", "connector.class": "Quiet", "errors.tolerance": tolerance}
    worker = WorkerSettings.parse(dict.fromkeys(("key.converter", "value.converter"), "JsonConverter") | BROKER)
    pipeline = Pipeline(Reading(config, worker, Plugins({"Quiet": Quiet}), AllowedPaths([]), trusted=True).plan)
    records = [
        SourceRecord("a" if n % 50 else "b", {"id": "x" if n == bad else n}, n, ROW, INT32, (Header("h", n),) * (n % 3))
        for n in range(300)
    ]
    whole, *singles = map(pipeline.encoding, [records, *([each] for each in records)])
    for conversion in (whole, *singles):
        conversion.run()
    assert whole.results == [result for each in singles for result in each.results][:count]
    assert [(each.record.key, each.stage.name) for each in whole.failures] == [(bad, "VALUE_CONVERTER")] * bool(bad)
