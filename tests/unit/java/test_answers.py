"""`barnabas.java` gives the answers of Java 17, which Answers.java has recorded."""

from pathlib import Path

import pytest

from barnabas.cli.kafka_tools.patterns import topic_pattern
from barnabas.connect.connectors.capture import settings as capture
from barnabas.connect.runtime.common_settings import matches
from barnabas.java import regexes, times
from barnabas.java.dates import DatePattern, SimpleDatePattern
from barnabas.java.numbers import double_text
from barnabas.runtime.tls.principal_mapping import parse_rules
from barnabas.sql.functions.scalar.regexes import regexp_replace

each_engine = pytest.mark.parametrize("compiled", [regexes.compiled, regexes.compiled_with_timeouts])


def rows(kind):
    lines = Path(__file__).with_name("answers.tsv").read_text().splitlines()
    return [line.split("\t")[1:] for line in lines if line.startswith(kind)]


@each_engine
@pytest.mark.parametrize(("pattern", "spans"), rows("regex"))
def test_regular_expressions(compiled, pattern, spans):
    if spans == "refused":
        with pytest.raises(ValueError, match="is not a regular expression"):
            compiled(pattern)
    else:
        found = map(compiled(pattern).search, (bytes.fromhex(text[2:]).decode() for (text,) in rows("text")))
        assert " ".join(f"{each.start()}:{each.end()}" if each else "-" for each in found) == spans


@each_engine
@pytest.mark.parametrize(
    ("pattern", "text"),
    [
        ("(?P<n>a)(?P=n)", "aa"),
        ("a{,2}(?#b)", "aa"),
        ("{a}", "{a}"),
        ("[^[]", "a"),
        ("[][]", "["),
        ("(a)?(?(1)b)", "ab"),
    ],
)
def test_pythons_spellings_keep_working(compiled, pattern, text):
    assert compiled(pattern).fullmatch(text)


@pytest.mark.parametrize("pattern", ["[a-z&&[^x]]+", r"\p{Alpha}{3}", r"\Qabc\E", "(?<n>a)bc"])
@pytest.mark.parametrize("name", ["abc", "x"])
def test_all_settings_read_a_pattern_alike(pattern, name):
    answers = [
        matches("topics.regex", pattern, name),
        capture.matches([pattern], name),
        parse_rules(f"RULE:{pattern}/user/")[0].apply(name),
        topic_pattern(pattern).fullmatch(name),
    ]
    assert list(map(bool, answers)) == [name == "abc"] * 4


def test_stored_connectors_match_what_they_matched():
    assert capture.matches([r"t\.Ä\w+"], "t.äußeres")
    assert matches("topics.regex", "[[:alpha:]_]+", "x_y")


@pytest.mark.parametrize(
    ("pattern", "text"),
    [
        ("(?i)müller", "MÜLLER"),
        ("(?i)[а-я]+", "Иван"),
        ("(?i)straße", "STRASSE"),
        ("(?i)strasse", "Straße"),
        ("(?i)ß+", "ßSS"),
        ("pin.*", "pin\r1\u20282"),
        ("(?m)^pin.*$", "pin\x851"),
    ],
)
def test_stored_queries_hide_what_they_hid(pattern, text):
    assert regexp_replace(text, pattern, "#") == "#"


def test_a_query_can_ask_for_javas_flags():
    assert regexp_replace("Ü\rü\r", "(?i-ud)ü.?", "#") == "Ü\r#\r"


@pytest.mark.parametrize(("number", "text"), rows("double"))
def test_doubles(number, text):
    assert double_text(float(number)) == text


@pytest.mark.parametrize(("pattern", "zone", "millis", "simple", "read", "modern"), rows("date"))
def test_dates(pattern, zone, millis, simple, read, modern):
    assert DatePattern(pattern).format(int(millis), times.zone(zone)) == modern
    assert SimpleDatePattern(pattern, 2025).format(int(millis), times.zone(zone)) == simple
    assert SimpleDatePattern(pattern, 2025).parse_millis(simple) == int(read)
