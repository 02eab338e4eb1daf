"""The counts of a whole run, as the manual and the README show them."""

import re

from tests.kafka_suite.verdict import KINDS
from tests.support.kafka.apache_kafka import ROOT

PAGES = (ROOT / "README.md", ROOT / "docs" / "reference" / "compatibility.md")
_HEADLINE = re.compile(r"(?<=passes \*\*)[\d,]+ of [\d,]+(?=\*\*)")
_TABLE = re.compile(r"(?<=\| cases \| that \|\n\|---:\|---\|\n)(\|.*\n)+")


def outdated(counts):
    """The pages whose figures differ from these, each with its right text."""
    headline = f"{counts['passed']:,} of {counts.total():,}"
    rows = "".join(f"| {counts[kind]} | {meaning} |\n" for kind, meaning in KINDS.items() if counts[kind])
    texts = {page: _TABLE.sub(rows, _HEADLINE.sub(headline, page.read_text())) for page in PAGES}
    return {page: text for page, text in texts.items() if text != page.read_text()}
