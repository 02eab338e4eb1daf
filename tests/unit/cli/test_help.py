"""`--help` is plain English, and shows examples that the command line understands."""

from __future__ import annotations

import re

import pytest

from barnabas.cli.help.examples import EXAMPLES
from tests.unit.cli.test_command_line_docs import COMMANDS, examples, find, understand

NOUNS = sorted({(), *(names[:1] for names in COMMANDS)} - set(COMMANDS))
NOTATION = re.compile(r"[{}]|<[\w|\[\]]+>|\[\[|\[(default|required)|x[<>]=|<=x|\w\.\.\.\n\s+\w+  ")


def shown_examples(text):
    _, found, lines = text.partition("\nExamples:\n")
    return list(examples(f"```sh\n{lines.replace('sudo ', '')}```")) if found else []


@pytest.mark.parametrize("names", [*COMMANDS, *NOUNS], ids=" ".join)
def test_help_has_no_notation_of_the_parser(run, names):
    text = run(*names, "--help").out
    assert NOTATION.findall(text.partition("\nExamples:\n")[0]) == []


@pytest.mark.parametrize("names", COMMANDS, ids=" ".join)
def test_help_has_examples_of_its_command(run, names, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    shown = shown_examples(run(*names, "--help").out)
    assert any(find(words)[0] is find(list(names))[0] for words in shown)
    for words in shown:
        understand(words, tmp_path)


def test_defaults_and_limits_are_sentences(run):
    text = " ".join(run("consume", "--help").out.split())
    assert text.startswith("Usage: barnabas consume TOPIC[:PARTITION,...] [OPTIONS] ")
    assert "--timeout SECONDS How long to try before giving up. At least 1. Default: 15." in text
    assert "Default: read_committed. Values: read_uncommitted, read_committed." in text


def test_the_list_of_commands_cuts_no_sentence(run):
    text = " ".join(run("topic", "--help").out.split())
    assert "list List topics, and how many of their partitions lack a replica or a leader. describe" in text


def test_no_example_belongs_to_a_command_that_is_gone():
    assert set(EXAMPLES) == {" ".join(names) for names in COMMANDS}
