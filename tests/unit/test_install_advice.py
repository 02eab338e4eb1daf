"""The advice on how to add an extra never asks an index for Barnabas."""

import re
from pathlib import Path

from barnabas.installation import install_command

ROOT = Path(__file__).parents[2]


def test_the_advice_names_the_checkout():
    assert install_command("sql") == "run pip install '.[sql]' in your checkout of Barnabas"


def test_no_message_or_page_asks_an_index_for_barnabas():
    files = [ROOT / "README.md", *(ROOT / "docs").rglob("*.md")]
    for folder in ("src", "broker", "client", "controller", "deploy", "protocol"):
        files += (ROOT / folder).rglob("*.py")
    by_name = re.compile(r"""(pip install|uv add|tool install|Install) (-\S+ )*['"]?barnabas\b(?!\S* @)""")
    assert [str(file) for file in files if by_name.search(file.read_text())] == []
