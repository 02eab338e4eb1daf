"""`barnabas query` gives the values of its topics and files, or refuses with the name of the column."""

import gzip
import json
import re
from decimal import Decimal
from pathlib import Path

import pytest

from barnabas.client.blocking import Producer
from barnabas.frames import scan
from tests.support.cli.command_harness import run_here

pytestmark = pytest.mark.cluster


@pytest.fixture
def query(kafka, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(text):
        """The rows, or the message of a refusal."""
        done = run_here("query", text, "--json", "--bootstrap", kafka.bootstrap)
        assert done.returncode in (0, 1), done.stderr
        rows = [list(json.loads(line, parse_float=Decimal).values()) for line in done.stdout.splitlines()]
        return " ".join(done.stderr.split()) if done.returncode else rows

    return run


def send(kafka, topic, amounts, form='{{"id":{},"amount":{}}}'):
    with Producer(kafka.bootstrap) as producer:
        for number, amount in enumerate(amounts):
            producer.send_soon(topic, form.format(number, amount).encode(), partition=0)


@pytest.mark.parametrize("around", [0, 6000], ids=["in the sample", "outside it"])
@pytest.mark.parametrize(
    ("usual", "odd", "most"),
    [
        ("999", ['""', "1000"], "1000"),
        ("9.5", ['""', "10.25"], "10.25"),
        ('""', ["999", "1000"], "1000"),
        ("950", [str(32 * 10**18), str(10**18)], str(32 * 10**18)),
        ("0.5", [str(2**53 + 1)], str(2**53 + 1)),
        ("0.5", ["1.000000000000000001"], "1.000000000000000001"),
        ("0.30000000000000004", ["1234567890123456.78"], "1234567890123456.78"),
        ("0.05", ["0.10000000000000001"], "0.1"),
    ],
)
def test_the_largest_number_is_the_maximum(kafka, topic, query, usual, odd, most, around):
    send(kafka, topic, [usual] * around + odd + [usual] * (around + 1))
    assert query(f"SELECT max(amount) FROM {topic}") == [[Decimal(most)]]


def test_a_word_outside_the_sample_does_not_become_a_decimal(kafka, topic, query):
    send(kafka, topic, [2**64] * 5001 + ['"1234"'] + [1] * 5001)
    assert query(f"SELECT amount FROM {topic} WHERE id = 5001") == [["1234"]]


def test_a_scan_has_decimals_and_nulls_without_a_warning(kafka, topic):
    send(kafka, topic, ["1.000000000000000001", '""', "7"])
    found = scan(topic, kafka.bootstrap)
    assert (found.to_arrow()["amount"].to_pylist(), found.warnings) == ([Decimal("1.000000000000000001"), None, 7], [])


@pytest.mark.parametrize(
    "text",
    [
        "SELECT max(amount) FROM {}",
        "SELECT min(coalesce(amount, '0')) FROM {}",
        "SELECT id FROM {} ORDER BY amount DESC LIMIT 1",
        "SELECT max(replace(trim(amount), ',', '')) FROM {}",
        "SELECT id, coalesce(amount, '0') AS v FROM {} WHERE id < 5 ORDER BY v",
        "SELECT max(amount) FROM (SELECT amount FROM {} UNION ALL SELECT '1') WHERE amount <> 'n/a'",
        "SELECT * FROM {} ORDER BY 2",
        "SELECT id FROM {} WHERE amount > '5'",
        "SELECT id FROM {} WHERE amount = 999",
        "SELECT id FROM {} WHERE amount BETWEEN '1' AND '5'",
        "SELECT arg_max(id, amount) FROM {}",
        "SELECT median(amount) FROM {}",
        "SELECT list_sort(list(amount)) FROM {}",
        "SELECT rank() OVER (ORDER BY amount) FROM {}",
        "SELECT max(amount) OVER () FROM {}",
        "SELECT max(#2) FROM {}",
        "SELECT max(b) FROM {} r(a, b)",
        "WITH it AS (SELECT amount AS n FROM {}) SELECT max(n) FROM it",
        "SELECT 1 FROM {0} a JOIN {0} b ON a.amount < b.amount",
        "CREATE TABLE kept AS SELECT amount AS n FROM {}; SELECT max(n) FROM kept",
    ],
)
def test_a_mixed_column_is_not_sorted_or_compared(kafka, topic, query, text):
    send(kafka, topic, [999, 1000, '"n/a"'])
    said = query(text.format(topic))
    assert f"amount has numbers, but also a string ({topic}-0, offset 2)" in said
    assert query(f"SELECT max({re.search(r'For numbers, use (.*?[)])', said)[1]}) FROM {topic}") == [[1000]]


@pytest.mark.parametrize(
    ("text", "rows"),
    [
        ("SELECT amount FROM {} ORDER BY id", [["999"], ["1000"], ["n/a"]]),
        ("SELECT count(DISTINCT amount), max(id) FROM {} WHERE amount IS NOT NULL", [[3, 2]]),
        ("SELECT arg_max(amount, id) FROM {}", [["n/a"]]),
        ("SELECT max(v) FROM (SELECT trim(amount) AS w, id::TEXT AS v FROM {})", [["2"]]),
        ("SELECT id FROM {} WHERE amount = 'n/a' OR amount LIKE 'x%' OR amount IN ('a', 'b')", [[2]]),
        ("SELECT max(amount::VARCHAR), min(CAST(amount AS TEXT)), max(length(amount)) FROM {}", [["n/a", "1000", 4]]),
    ],
)
def test_a_mixed_column_is_still_text(kafka, topic, query, text, rows):
    send(kafka, topic, [999, 1000, '"n/a"'])
    assert query(text.format(topic)) == rows


def test_a_mixed_field_inside_a_value_is_not_sorted_but_its_neighbour_is(kafka, topic, query):
    send(kafka, topic, [999, 1000, '"n/a"'], '{{"order":{{"id":{},"items":[{}]}}}}')
    assert "order.items has numbers" in query(f'SELECT max("order".items[1]) FROM {topic}')
    assert query(f'SELECT max("order".id) FROM {topic}') == [[2]]


def test_numbers_outside_a_sample_of_words_are_not_sorted_as_words(kafka, topic, query):
    send(kafka, topic, ['"-"'] * 5001 + [999, 1000] + ['"-"'] * 5001)
    assert "amount has strings, but also a number" in query(f"SELECT max(amount) FROM {topic}")


@pytest.mark.parametrize(
    ("cells", "type", "values"),
    [
        (["7", "", "-12"], "BIGINT", [7, None, -12]),
        (["7", " 8 "], "BIGINT", [7, 8]),
        (["7", str(2**64)], "DECIMAL", [7, 2**64]),
        (["3.5", "3.25", "4"], "DECIMAL", [Decimal("3.5"), Decimal("3.25"), 4]),
        (["3.50", "1200.10"], "DECIMAL", [Decimal("3.5"), Decimal("1200.1")]),
        (["3,50", "1,10"], "DECIMAL", [Decimal("3.5"), Decimal("1.1")]),
        (["1.200", "0.125"], "DECIMAL", [Decimal("1.2"), Decimal("0.125")]),
        (["0.5", "1e-05"], "DOUBLE", [Decimal("0.5"), Decimal("0.00001")]),
        (["9e-7", "1.5e-3"], "DOUBLE", [Decimal("9e-7"), Decimal("0.0015")]),
        ([".5", "-.25", "10.5"], "DECIMAL", [Decimal("0.5"), Decimal("-0.25"), Decimal("10.5")]),
        (["2.5", "19.90"], "DECIMAL", [Decimal("2.5"), Decimal("19.9")]),
        (["0.30000000000000004", "41.5"], "DOUBLE", [Decimal("0.30000000000000004"), Decimal("41.5")]),
        (["1.000000000000000001"], "DECIMAL", [Decimal("1.000000000000000001")]),
        (["1.200", "1500"], "VARCHAR", None),
        (["TRUE", "false"], "BOOLEAN", [True, False]),
        (["2026-03-04"], "DATE", None),
        (["2026-03-04 10:00:00"], "TIMESTAMP", ["2026-03-04T10:00:00"]),
        (["2026-03-04T10:00:00+01:00"], "TIMESTAMP WITH TIME ZONE", ["2026-03-04T09:00:00Z"]),
        (["3/4/2026", "1/11/2026"], "VARCHAR", None),
        (["2026-25-12"], "VARCHAR", None),
        (["1.200", "7"], "VARCHAR", None),
        (["1,200", "7"], "VARCHAR", None),
        (["1.1", "1.10"], "VARCHAR", None),
        (["12E45", "7"], "VARCHAR", None),
        (["NO", "NO"], "VARCHAR", None),
        (["00501", "10001"], "VARCHAR", None),
        (["+4712345678"], "VARCHAR", None),
    ],
    ids=str,
)
def test_a_column_of_a_file_has_a_type_only_beyond_doubt(query, cells, type, values):
    Path("it.csv").write_text("name;x\r\n" + "".join(f"tea;{each}\r\n" for each in cells))
    rows = query("SELECT x, typeof(x) FROM 'it.csv'")
    assert ([row[0] for row in rows], rows[0][1].split("(")[0]) == (values or cells, type)


@pytest.mark.parametrize(
    "cells", ["999 1000 NA NA NA", "04-Mar-2026 01-Apr-2026", "9:05am 10:00am", "-$5.00 $10.00", "999EUR 1000EUR"]
)
def test_text_that_stands_for_numbers_or_times_is_not_sorted(query, cells):
    Path("it.csv").write_text("name;x\n" + "".join(f"tea;{each}\n" for each in cells.split()))
    assert "The column x of it.csv has" in query("SELECT max(x) FROM 'it.csv'")
    assert query("SELECT max(name) FROM 'it.csv'") == [["tea"]]


def test_the_doubtful_numbers_of_a_file_are_joined_as_text_but_not_sorted(kafka, topic, query):
    send(kafka, topic, ['"1.200"'])
    Path("it.csv").write_text("amount;name\n1.200;tea\n7;milk\n")
    assert query(f"SELECT name FROM {topic} JOIN 'it.csv' USING (amount)") == [["tea"]]
    for text in "max(amount)", "sum(amount)", "amount = 1200":
        assert "The column amount of it.csv has '1.200'" in query(f"SELECT {text} FROM 'it.csv'")


@pytest.mark.parametrize(
    "text",
    [
        "SELECT prices.price FROM 'prices.csv' WHERE 'é' IN ('prices.csv', 'é')",
        'SELECT p.price FROM (SELECT 1), "prices.csv" p',
        "SELECT price FROM prices.csv",
        "SELECT price FROM 'pri*.csv'",
        "SELECT price FROM 'prices.csv.gz'",
        "CREATE TABLE kept AS FROM './prices.csv'; COPY kept TO 'prices.csv'; SELECT price FROM kept",
    ],
)
def test_a_file_as_a_spreadsheet_saves_it_is_found_under_each_of_its_names(query, text):
    content = '\ufeffPrices of March;\r\n\r\nproduct;price\r\n"green\r\ntea";3,50\r\n;\r\n'.encode()
    Path("prices.csv").write_bytes(content)
    Path("prices.csv.gz").write_bytes(gzip.compress(content))
    assert query(text) == [[Decimal("3.5")]]


def test_a_long_file_with_line_ends_in_its_cells_is_read_whole(query):
    Path("it.csv").write_text("id,note\n0,a\n" + "".join(f'{n},"a\nb"\n' for n in range(1, 30_000)) + "x,last")
    assert query("SELECT count(*), count(DISTINCT id), any_value(typeof(id)) FROM 'it.csv'") == [
        [30_001, 30_001, "VARCHAR"]
    ]


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        ("name,n\ncafé,1\n".encode("cp1252"), "line 2: it has bytes that are not text"),
        ("name,n\ntea,1\n".encode("utf-16"), "line 1: it has bytes that are not text"),
        (b"name,n\ntea,1\nmilk,1,5\n", "line 3: it has 3 cells"),
        (b'name,n\ntea,1\n"milk,2\n', "line 3: a quote is never closed"),
        (b"tea,1\nmilk,2\n", "line 1: it is not clear which line is the header"),
    ],
)
def test_a_file_that_cannot_be_read_is_refused_with_its_line(query, content, cause):
    Path("it.csv").write_bytes(content)
    said = query("FROM 'it.csv'")
    assert (f"it.csv, {cause}" in said, "read_csv" in said, "csv." in said.replace("it.csv", "")) == (True, True, False)


@pytest.mark.parametrize(
    ("type", "written", "key", "options"),
    [("STRING", '"Côte"', "Côte", []), ("INT", "7", 7, ["--key-format", "int32"])],
)
def test_the_group_null_of_a_sql_table_has_the_key_null(kafka, topic, type, written, key, options):
    send(kafka, topic, [written, "null", "null"])
    script = f"""CREATE STREAM s (amount {type}) WITH (kafka_topic='{topic}', value_format='JSON');
        CREATE TABLE t WITH (kafka_topic='{topic}_t') AS SELECT amount, COUNT(*) AS n FROM s GROUP BY amount;"""
    assert run_here("sql", "--bootstrap", kafka.bootstrap, "-e", script).returncode == 0
    text, table = f"SELECT _key, n FROM {topic}_t ORDER BY n", ["--latest-per-key", f"{topic}_t"]
    done = run_here("query", text, *table, *options, "--json", "--bootstrap", kafka.bootstrap)
    assert list(map(json.loads, done.stdout.splitlines())) == [{"_key": key, "N": 1}, {"_key": None, "N": 2}]
    guessed = run_here(
        "sql", "--bootstrap", kafka.bootstrap, "--json", "-e", f"SELECT ROWKEY FROM {topic}_t WHERE n = 1;"
    )
    assert json.loads(guessed.stdout) == {"ROWKEY": key}


def test_keys_of_one_byte_keep_their_zero(kafka, topic):
    with Producer(kafka.bootstrap) as producer:
        for key in b"\0", b"\1":
            producer.send(topic, b"{}", key=key, partition=0)
    assert scan(topic, kafka.bootstrap).to_arrow()["_key"].to_pylist() == [b"\0", b"\1"]
