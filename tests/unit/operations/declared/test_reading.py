"""What a file means, and how its mistakes are reported."""

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from barnabas.operations.api import InvalidInput, read_declaration
from barnabas.operations.declared.yaml_nodes import escaped, yaml_text

CONNECTOR = "connectors:\n c:\n  config:\n   connector.class: C\n   a: "


@pytest.fixture(scope="module")
def read(tmp_path_factory):
    file = tmp_path_factory.mktemp("declared") / "f.yaml"

    def read(text, encoding="utf-8"):
        file.write_bytes(text.encode(encoding))
        return read_declaration(
            file, {"SECRET": "s3cret", "EMPTY": "", "RAW": "\udcc3\udca4", "ODD": "a: ${env:SECRET}"}
        )

    return read


@pytest.mark.parametrize(
    "text", ["no", "010", "1e3", "2026-01-31", "1:30", "null", "1.10", "=", "${topic}", "${file:a:b}"]
)
def test_a_value_is_the_text_that_was_typed(read, text):
    assert read(CONNECTOR + text).connectors["c"].config["a"] == text


def test_a_variable_is_filled_in_once_and_never_shown(read):
    found = read(CONNECTOR + "${env:ODD} $${env:SECRET} ${env:SECRET}\nusers: {u: {password: '${env:SECRET}'}}")
    assert found.connectors["c"].config["a"] == "a: ${env:SECRET} ${env:SECRET} s3cret"
    assert "s3cret" not in repr(found)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_anchors_in_a_file_from_windows(read, encoding):
    text = (
        "x-a: &a {partitions: 2}\r\nx-b: &b {partitions: 3, replicas: 3}\r\ntopics:\r\n no: {replicas: 1, <<: [*a, *b]}"
    )
    topic = read(text, encoding).topics["no"]
    assert (topic.partitions, topic.replicas) == (2, 1)


def test_a_variable_is_utf8_in_an_ascii_locale(read):
    assert read(CONNECTOR + "${env:RAW}").connectors["c"].config["a"] == "ä"


def test_aliases_do_not_multiply_the_work(read):
    text = "".join(f"x-{n + 1}: &a{n + 1} {{<<: [*a{n}, *a{n}]}}\n" for n in range(60))
    assert read("x-0: &a0 {partitions: 2}\n" + text + "topics: {t: *a60}").topics["t"].partitions == 2


@pytest.mark.parametrize(
    ("text", "mistake"),
    [
        ("", "1: the file declares nothing"),
        ("topics:", "1: topics must have keys"),
        ("\ntopic: {}", "2: .*did you mean topics"),
        ("topics: {}\n---\nusers: {}", "2: expected a single document"),
        ("topics:\n a:\n a:", "3: a is in line 2 already"),
        ("topics:\n a: {partitions: 010}\n b: {replicas: 1e3}", "2: .*'010'\n.*line 3: .*'1e3'"),
        ("topics:\n a:\n  config:\n   preallocate: no", "4: .*preallocate"),
        ("topics:\n a b:", "2: "),
        ("topics:\n\ta:", "2: "),
        ("topics:\n a: \x07", "2: .*control"),
        ("topics:\n a: &a {<<: *a}", "2: an anchor contains itself"),
        ("topics:\n a: !include b", "2: .*tag"),
        ("topics:\n a:\xa0{}\n b: {}", "3: .*line 2 has a no-break space"),
        ("scope: *", "1: .*put quotes"),
        ("scope: a*b", "1: .*neither a name"),
        ("scope: a*\nignore: ab\ntopics:\n ab:\n b:", "4: ab is outside.*\n.*line 5: b is outside"),
        ("users:\n u:\n  password: s3cret", "3: a password does not belong"),
        ("users:\n u:\n  password: 's3cret", "3: "),
        ("users:\n u:\n  password: ${env:EMPTY}", "3: .*EMPTY is not set"),
        ("users:\n u:\n  password: ${file:none}", "3: .*No such file"),
        ("users:\n u: {password: ${env:SECRET}}", "2: .*put quotes"),
        ("users:\n u:\n  acls:\n  - {allow: write, group: g}", "4: nobody can write"),
        ("users:\n u:\n  acls:\n  - {allow: read, group: g, topic: t}", "4: .*exactly one"),
        ("quotas:\n- {client-id: a}\n- {client-id: a}", "3: .*line 2 already"),
        ("quotas:\n- {client-id: a, producer_byte_rate: fast}", "2: .*fast"),
        ("schemas:\n s: {type: avro, text: '{'}", "2: .*not JSON"),
        ("schemas:\n s: {type: json, text: '{}', references: {name: s, subject: s}}", "2: .*circle"),
        (CONNECTOR, "5: a has no value"),
        (CONNECTOR + '"\\ud800"', "5: .*not text"),
        (CONNECTOR + "x${env:NONE|keep}", "5: .*whole"),
        (CONNECTOR + "pg://u:[hidden]@host", "5: .*mask"),
        (CONNECTOR + "${env:NONE:-default}", "5: .*no default"),
    ],
)
def test_a_mistake_names_its_line(read, text, mistake):
    with pytest.raises(InvalidInput, match=rf"f\.yaml, line {mistake}") as raised:
        read(text)
    assert "s3cret" not in str(raised.value)


@settings(derandomize=True, deadline=None, database=None)
@given(st.lists(st.sampled_from([*"$:{}#'\" \n\r\t\x85\ufeff\u2028é😀0-~", "${env:A}", "${env:", "<<"])).map("".join))
@example("${env:A:-b}")
def test_any_text_survives_an_export(read, text):
    config = {"connector.class": "C", text: escaped(text)}
    assert read(yaml_text({"connectors": {"c": {"config": config}}})).connectors["c"].config[text] == text


@pytest.mark.parametrize(("letters", "size"), [("", "5065536"), ("dlq.q: {config: {max.message.bytes: 7}}", "7")])
def test_the_dead_letter_topic_takes_the_largest_job_unless_the_file_says_otherwise(read, letters, size):
    found = read("topics:\n q: {queue: true, config: {max.message.bytes: 5000000}}\n " + letters)
    assert found.topics["dlq.q"].config.get("max.message.bytes") == size
