"""Writes a run's tables into the README and the manual, between `<!-- bench: NAME -->` and `<!-- /bench -->`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from bench.report import tables
from bench.report.results import Results
from bench.servers.contenders import BARNABAS, KAFKA, ROOT

PAGES = (ROOT / "README.md", ROOT / "docs" / "reference" / "performance.md")
"""Their tables come from one run, except for those in `ALONE` and `SYNCED`."""
ALONE = (tables.EVENT_TABLE, "large-node", "churn")
"""Tables of those pages that always have a run of their own."""
SYNCED = ("synced-headline", "synced-1", "synced-3")
"""They come from one run with `--defaults`. The other tables of loads come from one with `--caching`."""
PARTS = ROOT / "docs" / "reference" / "performance-of-parts.md"
"""A table names the machine, unless one run has measured all tables. `SETTING_OF_PARTS` then names it once."""
SETTING_OF_PARTS = "setting-of-parts"
_BLOCK = re.compile(r"<!-- bench: (\S+) -->\n.*?<!-- /bench -->", re.DOTALL)


class Incomplete(Exception):
    """The run lacks figures that a page shows."""


def filled(text: str, blocks: Mapping[str, str]) -> str:
    """The page with new content between the markers of these blocks."""

    def block(found: re.Match[str]) -> str:
        name = found[1]
        return f"<!-- bench: {name} -->\n\n{blocks[name]}\n\n<!-- /bench -->" if name in blocks else found[0]

    return _BLOCK.sub(block, text)


def publish(results: Results, pages: tuple[Path, ...] = PAGES, parts: Path = PARTS) -> None:
    """Rewrite the tables that the run has measured, or none. Raises Incomplete."""
    if KAFKA not in results.versions:
        raise Incomplete("the run was made without Apache Kafka")
    if "with the compiled module" not in results.versions[BARNABAS]:
        raise Incomplete("the run was made without the compiled module")
    if results.all_failures:
        raise Incomplete(f"these steps failed: {', '.join(results.all_failures)}; repeat them with --add")
    texts = {page: page.read_text(encoding="utf-8") for page in (*pages, parts)}
    blocks = tables.blocks(results)
    together = {name for page in pages for name in _BLOCK.findall(texts[page])} - {*ALONE, *SYNCED}
    of_parts = {*_BLOCK.findall(texts[parts])} - {SETTING_OF_PARTS}
    signed = {name: f"{table}\n\n{blocks['setting']}" for name, table in blocks.items()}
    new = {name: signed[name] for name in (*ALONE, *of_parts) if name in blocks}
    if of_parts - {"secure", "secure-3"} <= {*blocks}:
        new |= {name: blocks[name] for name in of_parts if name in blocks} | {SETTING_OF_PARTS: blocks["setting"]}
    if {*SYNCED} <= {*blocks}:
        new |= {name: blocks[name] for name in SYNCED} | {SYNCED[-1]: signed[SYNCED[-1]]}
    elif results.synced and results.loads and not results.secure:
        raise Incomplete("the pages show loads with --caching, or else with --defaults on one node and on three")
    elif not results.secure and together <= {*blocks}:
        new |= {name: blocks[name] for name in together}
    elif not new or (results.loads and not results.secure):
        raise Incomplete(f"the run lacks some loads, and has no figures for {', '.join(sorted(together - {*blocks}))}")
    for page, text in texts.items():
        page.write_text(filled(text, new), encoding="utf-8")
