"""The same drawn JSON goes through every reader that guesses types, with one odd record at any offset.

Each reader gives the values of `json.loads`, or a message that names the field.
"""

import json
import random
import re
import shlex
from decimal import Decimal
from functools import partial

import pandas as pd
import pyarrow as pa
import pytest
import trio

from barnabas.client.blocking import Producer
from barnabas.frames import ColumnMismatch, scan, write
from barnabas.sql.engine import facts
from barnabas.sql.errors import SqlError
from barnabas.sql.rest.values import trouble_text
from tests.support.cli.command_harness import run_here
from tests.support.sql.engines import engine_on, take

pytestmark = pytest.mark.cluster
RECORDS, SAMPLE = 240, 20
ODDITIES = {
    "a fraction": (20, 19.99),
    "an empty string": (20, ""),
    "digits": (20, "007"),
    "a number among strings": ("a", 5),
    "a word among booleans": (True, "true"),
    "an object among strings": ("a", {"b": 1}),
    "beyond 64 bits": (20, 2**64 + 1),
    "beyond a float": (0.5, 2**53 + 1),
    "infinity": (0.5, float("inf")),
    "the first value": (None, 7),
    "half an emoji": ("fine", "lovely \ud83d"),
    "a new field": (1, {"later": 2}),
    "another spelling": (1, {"Price": 2}),
}
PLACES = [lambda it: it, lambda it: {"inner": it}, lambda it: {"items": [it]}]


def draw(oddity, offset, rng):
    """The records, and the name of the odd field."""
    (usual, odd), place = ODDITIES[oddity], rng.choice(PLACES)
    records = [{"id": number, **place({"price": usual})} for number in range(RECORDS)]
    is_field = oddity in ("a new field", "another spelling")
    records[offset] = {"id": offset, **place({"price": usual, **odd} if is_field else {"price": odd})}
    return records, next(iter(odd)) if is_field else "price"


def send(kafka, topic, records):
    with Producer(kafka.bootstrap) as producer:
        for record in records:
            producer.send_soon(topic, json.dumps(record).encode(), partition=0)


def query(kafka, text, *options):
    done = run_here("query", text, *options, "--json", "--bootstrap", kafka.bootstrap)
    return [json.loads(line, parse_float=Decimal) for line in done.stdout.splitlines()], " ".join(done.stderr.split())


def plain(value):
    """A missing field is a null one, SQL has names in upper case, and half an emoji is U+FFFD."""
    if isinstance(value, dict):
        return sorted((name.upper(), plain(each)) for name, each in value.items() if each is not None)
    if isinstance(value, list):
        return list(map(plain, value))
    if isinstance(value, Decimal):
        return int(value) if value == int(value) else float(value)
    if isinstance(value, str):
        return float("inf") if value == "Infinity" else value.replace("\ud83d", "\ufffd")
    return [value, "boolean"] if isinstance(value, bool) else value


def by_scan(kafka, topic, caplog):
    try:
        rows = scan(topic, kafka.bootstrap, sample=SAMPLE).to_arrow().to_pylist()
    except ColumnMismatch as error:
        return [], str(error)
    return rows, caplog.text


async def by_sql(kafka, topic, folder):
    async with engine_on(kafka.bootstrap, folder, is_server=False) as sql, sql.query(f"SELECT * FROM {topic};") as rows:
        found = [dict(zip(dict(rows.columns), row, strict=True)) for row in await take(rows)]
        return found, f"{rows.caution} {trouble_text(rows)}"


def without_record_columns(row):
    return {name: each for name, each in row.items() if not name.startswith(("_", "ROWKEY"))}


@pytest.mark.parametrize("offsets", [range(3), range(20, 120), range(RECORDS - 3, RECORDS)], ids=str)
@pytest.mark.parametrize("oddity", ODDITIES)
def test_each_reader_gives_the_value_or_names_the_field(kafka, topic, oddity, offsets, tmp_path, caplog, monkeypatch):
    monkeypatch.setattr(facts, "SAMPLE", SAMPLE)
    rng = random.Random(f"{oddity} {offsets}")
    records, field = draw(oddity, rng.choice(offsets), rng)
    send(kafka, topic, records)
    readers = {
        "scan": partial(by_scan, kafka, topic, caplog),
        "query": partial(query, kafka, f"SELECT * FROM {topic}"),
        "sql": partial(trio.run, by_sql, kafka, topic, tmp_path),
    }
    wrong = {}
    records = json.loads(json.dumps(records).replace('""', "null"))  # among numbers, that is what it means
    for reader, read in readers.items():
        rows, said = read()
        is_exact = [plain(without_record_columns(row)) for row in rows] == list(map(plain, records))
        is_named = oddity != "half an emoji" and re.search(rf"\b{field}\b", said, re.IGNORECASE)
        if not (is_exact or is_named):
            wrong[reader] = said
    assert not wrong


def test_a_column_of_text_is_named_with_an_offset_and_a_cast_only_if_the_query_uses_it(kafka, topic):
    send(kafka, topic, [{"id": 1, "amount": each} for each in (999, 1000, "-")])
    said = query(kafka, f"SELECT amount FROM {topic}")[1]
    assert f"amount has numbers, but also a string ({topic}-0, offset 2)" in said
    cast = re.search(r"use (.*)\.", said)[1]
    assert query(kafka, f"SELECT max({cast}) AS most FROM {topic}")[0] == [{"most": 1000}]
    assert cast in query(kafka, f"SELECT sum(amount) FROM {topic}")[1]
    assert query(kafka, f"SELECT count(*) AS n, sum(id) * 2 AS s FROM {topic}") == ([{"n": 3, "s": 6}], "")
    assert [cast in each for each in scan(topic, kafka.bootstrap).warnings] == [True]
    assert scan(topic, kafka.bootstrap, columns=["id"]).warnings == []


def test_a_file_that_ends_with_a_blank_line_can_be_queried(kafka, topic, caplog):
    assert run_here("produce", topic, "--bootstrap", kafka.bootstrap, stdin='{"n": 1}\n{"n": 2}\n\n').returncode == 0
    rows, _ = query(kafka, f"SELECT count(*) AS lines, sum(n) AS n FROM {topic}")
    assert (rows, "blank records left out: 1" in caplog.text) == ([{"lines": 2, "n": 3}], True)


@pytest.mark.parametrize("inside", ["", "user."])
def test_each_spelling_reads_its_own_field_or_the_query_is_refused(kafka, topic, inside):
    records = [{"userName": "old"}] + [{"username": "new"}] * 2
    send(kafka, topic, [{"user": each} if inside else each for each in records])

    def counts(*names):
        columns = ", ".join(f"count({inside}{name}) AS c{at}" for at, name in enumerate(names))
        rows, said = query(kafka, f"SELECT {columns} FROM {topic}")
        assert "userName and username differ only in case" in said or all("_" in name for name in names)
        return [count for row in rows for count in row.values()]

    assert (counts("userName"), counts('"username"'), counts("username_1")) == ([1], [2], [2])
    assert (counts("userName", "username"), counts("USERNAME")) == ([], [])
    assert counts("userName_0", "username_1") == counts("userName", "username_1") == [1, 2]
    assert "userName and username" in scan(topic, kafka.bootstrap).warnings[0]


@pytest.mark.parametrize(
    ("question", "answer"),
    [
        ("SELECT id, n FROM {} ORDER BY n DESC LIMIT 2;", [[2, 7], [3, 6]]),
        ("SELECT t.n FROM {} t -- why\n WHERE `N` < 7 ORDER BY 1 EMIT CHANGES LIMIT 1;", [[1]]),
        ("SELECT MEDIAN(n) FROM {} EMIT CHANGES;", [[6]]),
        ("CREATE TABLE m WITH (partitions=1) AS SELECT TOPK(n, 2) FROM {};", [[[7, 6]]]),
    ],
)
def test_a_refused_top_n_or_median_shows_the_query_that_answers_it(kafka, topic, tmp_path, question, answer):
    async def refusal():
        async with engine_on(kafka.bootstrap, tmp_path, is_server=False) as sql:
            await sql.run(
                f"CREATE TABLE latest (id INT PRIMARY KEY, n INT) WITH (kafka_topic='{topic}', value_format='JSON');"
                + "".join(f"INSERT INTO latest VALUES ({id}, {n});" for id, n in [(1, 9), (2, 7), (3, 6), (1, 1)])
            )
            with pytest.raises(SqlError) as refused:
                await (sql.rows if question.startswith("SELECT") else sql.run)(question.format("latest"))
            return refused.value.message

    rows, said = query(kafka, *shlex.split(trio.run(refusal).partition(" Run: barnabas query ")[2]))
    assert ([list(row.values()) for row in rows], said) == (answer, "")


@pytest.mark.parametrize(
    "text",
    [
        "SELECT max(#2) FROM {}",
        "SELECT r FROM {} r",
        "SELECT max(b) FROM {} r(a, b)",
        "SELECT count(*) FROM {0} NATURAL JOIN {0} other",
        "CREATE TABLE kept AS SELECT #2 AS n FROM {}; SELECT n FROM kept",
    ],
)
def test_a_query_that_reads_a_field_without_its_name_gets_the_doubt_and_a_cast_that_runs(kafka, topic, text):
    send(kafka, topic, [{"id": 1, "order": each} for each in (999, 1000, "-")])
    cast = re.search(r"For numbers, use (.*?\))", query(kafka, text.format(topic))[1])[1]
    assert query(kafka, f"SELECT max({cast}) AS most FROM {topic}")[0] == [{"most": 1000}]


def test_a_field_with_the_name_of_a_records_column_is_named_and_written_back(kafka, topic):
    record = {"_key": "a", "value_key": "b", "_offset": 7}
    send(kafka, topic, [record])
    rows, said = query(kafka, f"SELECT _key, value_key, value_key_ FROM {topic}")
    assert rows == [{"_key": None, "value_key": "b", "value_key_": "a"}]
    assert ("field _key is the column value_key_" in said, "_offset" in said) == (True, False)
    assert scan(topic, kafka.bootstrap, columns=["value_key_"]).to_arrow().to_pylist() == [{"value_key_": "a"}]
    whole = scan(topic, kafka.bootstrap)
    assert len(whole.warnings) == 2
    write(whole, topic, kafka.bootstrap)
    values = scan(topic, kafka.bootstrap, value_format="string").to_arrow()["value"].to_pylist()
    assert list(map(json.loads, values)) == [record] * 2


def test_a_shell_without_a_server_tells_where_its_persistent_query_has_stopped(kafka, topic, monkeypatch):
    monkeypatch.setattr(facts, "SAMPLE", 2)
    send(kafka, topic, [{"price": 20}, {"price": 19.99}, {"price": 0.5}, {"price": 1, "late": 1}, {"price": 20}])
    script = f"CREATE STREAM {topic}_copy AS SELECT * FROM {topic};"
    done = run_here("sql", "--bootstrap", kafka.bootstrap, "-e", script)
    assert done.returncode == 1
    assert re.search(r"has stopped at .* offset 1: .*PRICE: a fraction .* 19\.99", " ".join(done.stderr.split()))


def written(kafka, topic, frame, **options):
    write(frame, topic, kafka.bootstrap, **options)
    return scan(topic, kafka.bootstrap, value_format="string").to_arrow()["value"].to_pylist()


def test_an_index_of_several_types_is_written_as_text_with_a_warning(kafka, topic, caplog):
    frame = pd.DataFrame({"v": [1]})
    frame.loc["total"] = 1
    assert sorted(written(kafka, topic, frame)) == ['{"index":"0","v":1}', '{"index":"total","v":1}']
    assert "'index' becomes text" in caplog.text
    assert list(frame.index) == [0, "total"]


def test_a_tensor_is_written_as_its_list(kafka, topic):
    tensors = pa.ExtensionArray.from_storage(
        pa.fixed_shape_tensor(pa.int64(), [2]), pa.array([[1, 2]], pa.list_(pa.int64(), 2))
    )
    assert written(kafka, topic, pa.table({"e": tensors})) == ['{"e":[1,2]}']


def test_the_column_beside_the_key_is_the_whole_value_and_its_null_a_tombstone(kafka, topic):
    frame = pa.table({"id": ["a", "a"], "text": ["x", None]})
    assert written(kafka, topic, frame, key="id", value_format="string") == ["x", None]


def test_json_output_tells_nan_from_null(kafka):
    rows, _ = query(kafka, "SELECT 'nan'::DOUBLE AS x, ['nan'::FLOAT, NULL] AS xs")
    assert rows == [{"x": "NaN", "xs": ["NaN", None]}]
