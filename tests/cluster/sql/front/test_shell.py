"""`barnabas sql`: scripts with and without a server, the prompt on a terminal, and the server's own process."""

from __future__ import annotations

import json
import os
import pty
import re
import select
import signal
import stat
import subprocess
import sys
import termios
from contextlib import suppress

import pytest

from barnabas.sql.client import SqlClient
from barnabas.testing.ports import free_base_port
from tests.support.cli.command_harness import run_here
from tests.support.cli.dev_harness import COMMAND, SECONDS, Dev, Lines
from tests.support.sql.rest import Rest, produce
from tests.support.waiting import eventually

_ON_A_TERMINAL = "import os, sys; os.login_tty(0); os.execv(sys.argv[1], sys.argv[1:])"


@pytest.fixture(params=["server", "alone"])
def place(request, kafka, url):
    return ["--url", url] if request.param == "server" else ["--bootstrap-server", kafka.bootstrap]


def test_a_script_with_cr_line_ends_runs_and_shows_its_warning_once(place, kafka, request):
    topic = f"words{request.node.callspec.indices['place']}"
    kafka.create_topic(topic)
    produce(kafka, topic, b'{"word": 7}')
    produce(kafka, topic, b'{"word": "tea"}')
    done = run_here("sql", *place, "-e", f"-- words\rSELECT word FROM {topic}\rWHERE word IS NOT NULL;\r")
    assert (done.returncode, done.stdout.split()[-1]) == (0, "tea")
    assert done.stderr.count("Warning: The field WORD has") == 1


def test_a_query_may_begin_with_with(place, kafka, request):
    topic = f"named{request.node.callspec.indices['place']}"
    kafka.create_topic(topic)
    produce(kafka, topic, b'{"word": "Tea"}')
    query = f"WITH w AS (SELECT LOWER(word) AS word FROM {topic}) SELECT * FROM w"
    done = run_here("sql", *place, "-e", f"SET 'auto.offset.reset'='earliest'; {query} EMIT CHANGES LIMIT 1;")
    assert (done.returncode, done.stdout.split()[-1]) == (0, "tea")
    assert "use `barnabas query`" in run_here("sql", *place, "-e", query).stderr


def test_a_topic_that_nobody_declared_is_a_table_of_harmless_text(place, kafka, request):
    topic = f"raw{request.node.callspec.indices['place']}"
    kafka.create_topic(topic)
    produce(kafka, topic, json.dumps({"word": "\x1b[2J\x9b\n", "n": 10}).encode())
    query = f"SELECT word, n, 1.50 AS d FROM {topic}"
    done = run_here("sql", *place, "-e", query)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.splitlines() == [
        "WORD            N     D",
        "-------------  --  ----",
        r"\x1b[2J\x9b\n  10  1.50",
    ]
    assert run_here("sql", "--json", *place, stdin=query).stdout == r'{"WORD":"\u001b[2J\u009b\n","N":10,"D":1.50}' "\n"
    printed = run_here("sql", *place, "-e", f"PRINT {topic} FROM BEGINNING LIMIT 1").stdout
    assert ("rowtime: " in printed, printed.replace("\n", "").isprintable()) == (True, True)


def test_a_script_keeps_its_properties_and_variables_and_stops_at_an_error(place, tmp_path, monkeypatch, request):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "inner.sql").write_text("DEFINE n = '7';\nINSERT INTO ${name} VALUES (${n});")
    (tmp_path / "outer.sql").write_text(
        "CREATE STREAM ${name} (n INT) WITH (kafka_topic='${name}', value_format='JSON', partitions=1);\n"
        "RUN SCRIPT 'inner.sql'; SET 'auto.offset.reset' = 'earliest';\n"
        "SELECT n + ${n} AS total FROM ${name} EMIT CHANGES LIMIT 1;\n"
        "SHOW TYPES; SELECT n FORM nothing;\n"
        "SHOW STREAMS;"
    )
    done = run_here(
        "sql", "-f", "outer.sql", "-d", f"name=script{request.node.callspec.indices['place']}", "--json", *place
    )
    created, row, types = map(json.loads, done.stdout.splitlines())
    assert (done.returncode, created["@type"], row, types["@type"]) == (1, "currentStatus", {"TOTAL": 14}, "type_list")
    message, line, mark = done.stderr.splitlines()
    assert message.startswith("barnabas: outer.sql, line 4, column 27: ")
    assert line[mark.index("^") :] == "nothing;"


@pytest.mark.parametrize(
    ("statement", "words"),
    [
        ("SHOW STREAMS", "ORDERS orders JSON JSON false"),
        ("SHOW TABLES", "SOLD SOLD JSON JSON false"),
        ("SHOW TOPICS EXTENDED", "Topic Partitions Replicas Groups Consumers"),
        ("SHOW QUERIES", "PERSISTENT RUNNING SOLD CREATE TABLE sold AS"),
        ("SHOW FUNCTIONS", "ABS SCALAR"),
        ("SHOW PROPERTIES", "ksql.service.id default_"),
        ("DEFINE a = 'b'; DEFINE c = 'd'; UNDEFINE A; SHOW VARIABLES", "----- c d"),
        ("DESCRIBE sold EXTENDED", "PRODUCT STRING key TOTAL BIGINT"),
        ("DESCRIBE FUNCTION ucase", "Arguments Returns"),
        ("EXPLAIN SELECT ARRAY[STRUCT(a := 1.5)] AS x FROM orders EMIT CHANGES", "X ARRAY<STRUCT<A DECIMAL(2, 1)>>"),
    ],
)
def test_answers_are_tables(url, statement, words):
    done = run_here("sql", "--url", url, "-e", statement)
    assert (done.returncode, done.stderr) == (0, "")
    assert words in " ".join(done.stdout.split())


@pytest.mark.parametrize(
    ("query", "identity"),
    [
        ("total, product FROM sold", (1,)),
        ("total FROM sold", None),
        ("product FROM orders", None),
        ("COUNT(*) FROM orders", ()),
        ("product, COUNT(*) FROM orders WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY product", None),
        ("product, WINDOWEND, COUNT(*) FROM orders WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY product", (0, 1)),
        ("product, WINDOWEND, COUNT(*) FROM orders WINDOW SESSION (1 HOUR) GROUP BY product", None),
    ],
)
async def test_a_query_says_which_columns_tell_the_rows_of_a_table_apart(url, query, identity):
    async with SqlClient(url).query(f"SELECT {query} EMIT CHANGES;") as rows:
        assert rows.identity == identity


def test_without_a_cluster_no_statement_succeeds(tmp_path):
    (config := tmp_path / "client.properties").write_text("default.api.timeout.ms=1000")
    done = run_here("sql", "--bootstrap", "127.0.0.1:1", "--command-config", str(config), "-e", "SHOW STREAMS")
    assert (done.returncode, done.stdout, "127.0.0.1:1" in done.stderr) == (1, "", True)


def test_a_record_that_cannot_be_read_is_mentioned(place, kafka, request):
    name = f"bad{request.node.callspec.indices['place']}"
    kafka.create_topic(name)
    produce(kafka, name, b"{")
    script = f"CREATE STREAM {name} (n INT) WITH (kafka_topic='{name}', value_format='JSON'); SELECT * FROM {name}"
    done = run_here("sql", *place, "-e", script)
    assert (done.returncode, f"topic {name}, partition 0, offset 0" in done.stderr) == (1, True)
    skipping = "--set=ksql.fail.on.deserialization.error=false"
    done = run_here("sql", *place, skipping, "-e", script.replace("STREAM", "STREAM IF NOT EXISTS"))
    assert (done.returncode, "Warning: 1 record could not be read" in done.stderr) == (0, True)


def test_a_script_without_a_server_fails_if_its_query_stops(kafka):
    kafka.create_topic("cents")
    produce(kafka, "cents", b'{"n": 19.99}')
    script = "CREATE STREAM c (n INT) WITH (kafka_topic='cents', format='JSON'); CREATE STREAM whole AS SELECT * FROM c"
    done = run_here("sql", "--bootstrap-server", kafka.bootstrap, "-e", script)
    assert (done.returncode, "N: 19.99 has a fraction" in done.stderr) == (1, True)


def test_a_script_without_a_server_says_that_its_queries_have_stopped(kafka, url):
    script = (
        "CREATE STREAM o (qty INT) WITH (kafka_topic='orders', value_format='JSON'); CREATE STREAM c AS SELECT * FROM o"
    )
    done = run_here("sql", "--bootstrap", kafka.bootstrap, "-e", script)
    assert (done.returncode, "stopped with the script" in done.stderr) == (0, True)


@pytest.mark.long
def test_a_script_without_a_server_gets_whole_results(kafka):
    kafka.create_topic("whole")
    produce(kafka, "whole", b'{"n": 1}')
    script = """SET 'auto.offset.reset' = 'earliest';
        CREATE TABLE counted AS SELECT n, COUNT(*) AS times FROM whole GROUP BY n; SELECT * FROM counted;
        CREATE STREAM twice AS SELECT rowkey, 2 * n AS n FROM whole"""
    assert '{"N":1,"TIMES":1}' in run_here("sql", "--bootstrap", kafka.bootstrap, "--json", "-e", script).stdout
    assert kafka.values("TWICE") == [b'{"N":2}']


def test_directives_need_no_semicolon(url):
    query = "SELECT 'abcdefgh' AS a FROM sold LIMIT 1;"
    script = f"SET CLI COLUMN-WIDTH 6 -- narrow\r\n{query}\nset cli wrap off; {query}\noutput json\n{query}\nexit ;\nno"
    done = run_here("sql", url, "-f", "-", stdin=script)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.split() == ["A", "------", "abcdef", "gh", "A", "------", "abcde…", '{"A":"abcdefgh"}']
    assert "line 3, column 7: " in run_here("sql", "SPOOL OFF\nclear\n SHOW x", "--url", url).stderr
    assert "Expected OUTPUT" in run_here("sql", url, "-e", "SET CLI COLUMN-WIDTH wide").stderr


class Terminal:
    def __init__(self, arguments, home):
        self._ours, theirs = pty.openpty()
        termios.tcsetwinsize(theirs, (30, 100))
        environment = {**os.environ, "XDG_STATE_HOME": str(home), "TERM": "xterm", "PROMPT_TOOLKIT_NO_CPR": "1"}
        command = [sys.executable, "-c", _ON_A_TERMINAL, *COMMAND, "sql", *arguments]
        self.process, self.seen = subprocess.Popen(command, stdin=theirs, env=environment), ""
        os.close(theirs)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        os.close(self._ours)

    def expect(self, text):
        """Waits for the text, and forgets all up to it."""
        while text not in (plain := re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", self.seen)):
            assert select.select([self._ours], [], [], SECONDS)[0], f"no {text!r} in {plain!r}"
            with suppress(OSError):
                self.seen += os.read(self._ours, 65536).decode(errors="replace")
                continue
            raise AssertionError(f"the shell has ended without {text!r}: {plain}")
        self.seen = plain.partition(text)[2]

    def type(self, keys):
        os.write(self._ours, keys.encode())

    def is_restored(self):
        return bool(termios.tcgetattr(self._ours)[3] & termios.ECHO)


@pytest.mark.costly
@pytest.mark.turns("place")
@pytest.mark.long
def test_at_the_prompt_rows_arrive_live_and_ctrl_c_ends_only_the_query(place, kafka, tmp_path, request):
    name = f"live{request.node.callspec.indices['place']}"
    with Terminal(place, tmp_path) as terminal:
        terminal.expect("sql>")
        terminal.type(
            f"CREATE STREAM {name} (word STRING)\rWITH (kafka_topic='{name}', format='JSON', partitions=1);\r"
        )
        terminal.expect("Stream created")
        terminal.expect("sql>")
        terminal.type(f"SELECT word FROM {name} WHERE word <> 'password' EMIT CHANGES;\r")
        terminal.expect("------")
        produce(kafka, name, b'{"word": "hello"}')
        terminal.expect("hello")
        terminal.type("\x03")
        terminal.expect("Stopped.")
        terminal.expect("sql>")
        terminal.type("SELECT nonsense;\r")
        terminal.expect("^")
        terminal.expect("sql>")
        terminal.type("\x04")
        assert terminal.process.wait(SECONDS) == 0
    history = tmp_path / "barnabas" / "sql_history"
    assert (stat.S_IMODE(history.stat().st_mode), "password" in history.read_text()) == (0o600, False)
    with Terminal(place, tmp_path) as terminal:
        terminal.expect("sql>")
        terminal.type("\x12nons")
        terminal.expect("nonsense")
        terminal.process.terminate()
        assert (terminal.process.wait(SECONDS), terminal.is_restored()) == (128 + signal.SIGTERM, True)


@pytest.mark.costly
@pytest.mark.long
def test_a_server_is_a_process_that_stops_although_a_query_is_open(kafka, url, tmp_path):
    config = tmp_path / "sql.properties"
    config.write_text(f"bootstrap.servers={kafka.bootstrap}\nksql.streams.state.dir={tmp_path}\nksql.service.id=own_\n")
    command = [*COMMAND, "sql", "server", "--config", config, "--override", "listeners=http://127.0.0.1:0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
        try:
            output = Lines(process.stdout)
            with (
                Rest(output.wait_for("ready: sql.url=").partition("=")[2], http2=True) as rest,
                rest.stream("POST", "/query-stream", json={"sql": "SELECT * FROM orders EMIT CHANGES;"}) as answer,
            ):
                assert answer.status_code == 200
                process.terminate()
                assert process.wait(SECONDS) == 0
        finally:
            process.kill()
            output.all()


@pytest.mark.costly
@pytest.mark.long
def test_the_shell_finds_the_server_of_a_secure_dev(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    port = free_base_port(1, 1, services=["sql", "schema-registry"])
    with Dev(tmp_path / ".barnabas", "--secure", "--sql", "--schema-registry", base_port=port) as dev:
        url = dev.wait_ready().output.wait_for("sql.url=").partition("sql.url=")[2]
        assert url == dev.cluster["sql.url"] == f"https://127.0.0.1:{port + 196}"
        assert "certificate" in run_here("sql", "--url", url, "-e", "SHOW STREAMS").stderr
        authority = str(dev.directory / "secure" / "authority.pem")
        assert "password" in run_here("sql", "--url", url, "--ca-file", authority, "-e", "SHOW STREAMS").stderr
        create = "CREATE STREAM s (n INT) WITH (kafka_topic='s', value_format='AVRO', partitions=1)"
        done = run_here("sql", "-e", create, "-e", "INSERT INTO s VALUES (4)")
        assert (done.returncode, done.stderr) == (0, "")
        assert run_here("sql", "--json", "-e", "SELECT * FROM s").stdout == '{"N":4}\n'
        assert dev.stop()[0] == 0


@pytest.mark.long
def test_the_fixture_has_a_server_with_a_registry(barnabas):
    with Rest(barnabas.sql_url) as rest:
        rest.run("CREATE STREAM s (n INT) WITH (kafka_topic='s', value_format='AVRO', partitions=1);")
        rest.run("INSERT INTO s VALUES (4); CREATE STREAM doubled AS SELECT 2 * n AS n FROM s;")
        eventually(lambda: rest.rows("SELECT * FROM doubled;") == [[8]])
