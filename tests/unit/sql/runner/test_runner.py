"""`barnabas sql test`: its files, its order of work, and its exit codes."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

from barnabas.cli.failures import CommandError
from barnabas.cli.sql.test import run_test
from barnabas.sql import runner
from barnabas.sql.errors import SqlError

PAGE = Path(__file__).parents[4] / "docs/sql/testing.md"
SQL, INPUT, OUTPUT, WITH_SCHEMA = re.findall(r"```(?:sql|json)\n(.*?)```", PAGE.read_text(), re.DOTALL)
COPY = "CREATE STREAM copy AS SELECT * FROM trips;"


def trips(columns="id INT KEY, km INT", properties="format='JSON'"):
    return f"CREATE STREAM trips ({columns}) WITH (kafka_topic='trips', {properties});"


def run(statements, *inputs, **more):
    text = json.dumps({"inputs": [{"topic": "trips"} | each for each in inputs], **more})
    return runner.run(statements, runner.read_inputs(text.encode()))


def printed(result):
    return json.loads(runner.outputs_as_json(result.outputs))["outputs"]


@pytest.fixture
def command(tmp_path):
    def call(*texts):
        files = [tmp_path / name for name in ("fares.sql", "trips.json", "fares.json")[: len(texts)]]
        for file, text in zip(files, texts, strict=True):
            file.write_text(text)
        run_test(*files)

    return call


def test_the_example_of_the_manual(command, capsys):
    command(SQL, INPUT)
    assert capsys.readouterr() == (OUTPUT, "")
    command(SQL, INPUT, "// expected\n" + OUTPUT.replace("TOTAL", "total"))
    assert capsys.readouterr().out == "The test has passed.\n"


@pytest.mark.parametrize(
    ("texts", "message"),
    [
        (
            (SQL, INPUT, OUTPUT.replace("20.50", "20.51")),
            'FARES, record 2: expected the value {"TOTAL":20.51}, but got',
        ),
        ((SQL, INPUT, OUTPUT.replace("2000", "2001")), "FARES, record 2: expected the timestamp 2001, but got 2000"),
        ((SQL, INPUT, '{"outputs": []}'), "FARES, record 1: expected no more records"),
        ((SQL, '{"inputs": []}', OUTPUT), "but got no more records"),
        ((SQL, INPUT, INPUT), "fares.json: Object missing required field `outputs`"),
        ((SQL, INPUT, OUTPUT.replace('"value"', '"valeu"')), "fares.json: Object contains unknown field `valeu`"),
        (
            (SQL, INPUT.replace('"trips"', '"trip"')),
            "input 1: no stream or table has the topic trip. Did you mean trips?",
        ),
        ((SQL.replace("SUM(fare)", "SUM(fair)"),), "fares.sql: line 2, column 40: "),
        ((SQL + "SHOW STREAMS;",), "line 3, column 1: This statement needs a server"),
        ((SQL + "SELECT * FROM fares;",), "A test sees only what is written to topics"),
    ],
    ids=range(10),
)
def test_what_fails_a_test(command, texts, message):
    with pytest.raises(CommandError, match=re.escape(message)) as raised:
        command(*texts)
    assert raised.value.code == 1


def test_inserted_rows_come_first_and_each_record_passes_all_queries():
    script = f"""{trips()} DEFINE km = '5'; INSERT INTO trips (rowtime, id, km) VALUES (9, 1, ${{km}}); {COPY}
        CREATE STREAM twice AS SELECT id, km * 2 AS km FROM copy;"""
    outputs = printed(run(script, {"key": 2, "value": {"km": 6}}))
    assert [(each["topic"], each["key"], each["value"]["KM"], each["timestamp"]) for each in outputs] == [
        ("COPY", 1, 5, 9),
        ("TWICE", 1, 10, 9),
        ("COPY", 2, 6, 0),
        ("TWICE", 2, 12, 0),
    ]


@pytest.mark.parametrize("format", ["JSON", "JSON_SR", "AVRO", "PROTOBUF", "PROTOBUF_NOSR"])
def test_windows_headers_and_values_pass_in_every_format(format):
    source = trips("a INT KEY, b INT KEY, y BYTES, n DECIMAL(2, 1)", f"format='{format}', window_type='SESSION'")
    record = {
        "key": {"A": 1, "B": 2},
        "value": {"Y": "AQI=", "N": 1.5},
        "timestamp": 7,
        "window": {"start": 3, "end": 7, "type": "session"},
        "headers": [{"KEY": "trace", "VALUE": "AQ=="}],
    }
    assert printed(run(source + COPY, record)) == [{"topic": "COPY"} | record]


def test_columns_from_a_schema_in_the_input_file():
    script = f"CREATE STREAM trips WITH (kafka_topic='trips', value_format='AVRO'); {COPY}"
    assert printed(runner.run(script, runner.read_inputs(WITH_SCHEMA.encode())))[0]["value"] == {"KM": 3.5}
    schema = 'syntax = "proto3"; message Trip { double km = 1; }'
    topics = [{"name": "trips", "valueFormat": "PROTOBUF", "valueSchema": schema, "valueSchemaId": 40}]
    script = script.replace("'AVRO'", "'PROTOBUF', value_schema_id=40")
    assert printed(run(script, {"value": {"km": 2}}, topics=topics))[0]["value"] == {"km": 2.0}


def test_ksqldb_skips_a_bad_record_with_a_warning():
    result = run(
        "SET 'barnabas.sql.dialect'='ksqldb';" + trips() + COPY, {"value": {"km": "far"}}, {"value": {"km": 1}}
    )
    assert [each["value"] for each in printed(result)] == [{"KM": 1}]
    assert re.search("topic trips, partition 0, offset 0: .*KM: 'far' is not", result.warnings[0])


def test_an_unknown_field_of_an_input_is_warned_of():
    assert run(trips(), {"valeu": 1}).warnings == ["input 1: the field valeu means nothing. Did you mean value?"]


def test_an_input_has_a_window_exactly_if_its_stream_has():
    with pytest.raises(runner.FileError, match="has no WINDOW_TYPE"):
        run(trips(), {"key": 1, "window": {"start": 0, "end": 1}})
    with pytest.raises(runner.FileError, match="needs a window"):
        run(trips(properties="format='JSON', window_type='SESSION'"), {"key": 1})


def test_queries_that_feed_each_other_end_with_an_error():
    back = "CREATE STREAM back (id INT KEY, km INT) WITH (kafka_topic='COPY', format='JSON');"
    with pytest.raises(SqlError, match="without end"):
        run(f"{trips()} {COPY} {back} INSERT INTO trips SELECT * FROM back;", {"value": {"km": 1}})


@pytest.mark.parametrize(
    ("grown", "times"), [("STRUCT<a t{0}, b t{0}, c t{0}, d t{0}>", 8), ("ARRAY<ARRAY<t{0}>>", 60)]
)
def test_a_type_made_of_types_cannot_grow_without_limit(grown, times):
    script = "".join(f"CREATE TYPE t{number + 1} AS {grown.format(number)};" for number in range(times))
    with pytest.raises(SqlError, match="A type must have fewer than 10000 parts, and at most 100 levels"):
        run(f"CREATE TYPE t0 AS INT; {script}")


def test_the_runner_starts_without_an_event_loop_or_the_libraries_of_other_formats():
    program = f"""import sys; from barnabas.sql import runner; runner.run({SQL!r}, runner.read_inputs(b'''{INPUT}'''))
print(sorted(sys.modules.keys() & {{"trio", "fastavro", "google.protobuf", "httpx2"}}))"""
    assert subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout == "[]\n"


def test_a_stream_without_value_columns_has_rows():
    statements = trips("id INT KEY") + "CREATE TABLE seen AS SELECT id, COUNT(*) AS n FROM trips GROUP BY id;"
    assert [each["value"] for each in printed(run(statements, {"key": 1, "value": {}}))] == [{"N": 1}]


def test_a_stream_without_a_key_does_not_take_it_from_another_on_its_topic():
    keyed = "CREATE STREAM keyed (id INT KEY, km INT) WITH (kafka_topic='trips', format='JSON');"
    statements = trips("km INT") + COPY + keyed + "CREATE STREAM both AS SELECT * FROM keyed;"
    assert [each["key"] for each in printed(run(statements, {"key": 1, "value": {"km": 2}}))] == [None, 1]


@pytest.mark.parametrize("end", ["\r", "\r\n"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_files_as_other_editors_save_them(tmp_path, capsys, encoding, end):
    files = {tmp_path / "fares.sql": f"-- fares\n{SQL}", tmp_path / "trips.json": f"// trips\n{INPUT}"}
    for file, text in files.items():
        file.write_bytes(text.replace("\n", end).encode(encoding))
    run_test(*files)
    assert capsys.readouterr().out == OUTPUT


def test_a_query_that_stops_fails_the_test_unless_the_dialect_is_that_of_ksqldb(command, monkeypatch, capsys):
    statements = trips() + "CREATE STREAM out AS SELECT id, 6 / km AS x FROM trips;"
    inputs = json.dumps({"inputs": [{"topic": "trips", "value": {"km": km}} for km in (2, 0)]})
    with pytest.raises(CommandError, match=r'CSAS_OUT_1 stops at input 2, .*"km":0.*division by zero'):
        command(statements, inputs)
    command("SET 'barnabas.sql.dialect'='ksqldb';" + statements, inputs)
    by_statement = capsys.readouterr()
    assert '{"X": null}' in by_statement.out
    monkeypatch.setenv("BARNABAS_SQL_DIALECT", "ksqldb")
    command(statements, inputs)
    assert capsys.readouterr() == by_statement
    monkeypatch.setenv("BARNABAS_SQL_DIALECT", "ksql")
    with pytest.raises(CommandError, match="must be standard or ksqldb"):
        command(statements, inputs)
