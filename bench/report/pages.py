"""Writes a run's tables into the README and the manual, between `<!-- bench: NAME -->` and `<!-- /bench -->`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from bench.report import tables
from bench.report.results import Results
from bench.servers.contenders import BARNABAS, KAFKA, ROOT

PAGES = (ROOT / "README.md", ROOT / "docs" / "reference" / "performance.md")
"""All their tables come from one run."""
PARTS = ROOT / "docs" / "reference" / "performance-of-parts.md"
"""A table names the machine, unless one run has measured all tables."""
_BLOCK = re.compile(r"<!-- bench: (\S+) -->\n.*?<!-- /bench -->", re.DOTALL)


class Incomplete(Exception):
    """The run lacks figures that a page shows."""


def filled(text: str, blocks: Mapping[str, str]) -> str:
    """The page with new content between its markers. Raises Incomplete."""
    if missing := [name for name in _BLOCK.findall(text) if name not in blocks]:
        raise Incomplete(f"the run has no figures for {', '.join(missing)}")
    return _replaced(text, blocks)


def _replaced(text: str, blocks: Mapping[str, str]) -> str:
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
    if results.failures:
        raise Incomplete(f"these steps failed: {', '.join(results.failures)}; repeat them with --add")
    blocks = tables.blocks(results)
    shown = parts.read_text(encoding="utf-8")
    alone = {name: blocks[name] for name in _BLOCK.findall(shown) if name in blocks}
    texts: dict[Path, str] = {}
    if (results.loads and not results.secure) or not alone:
        texts = {page: filled(page.read_text(encoding="utf-8"), blocks) for page in pages}
    if not texts or {*_BLOCK.findall(shown)} - {*alone, "secure"}:
        alone = {name: f"{table}\n\n{blocks['setting']}" for name, table in alone.items()}
    texts[parts] = _replaced(shown, alone)
    for page, text in texts.items():
        page.write_text(text, encoding="utf-8")
