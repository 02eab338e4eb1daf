"""Writes a run's tables into the README and the manual, between `<!-- bench: NAME -->` and `<!-- /bench -->`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from bench.report import tables
from bench.report.results import Results
from bench.servers.contenders import KAFKA, PURE, ROOT

PAGES = (ROOT / "README.md", ROOT / "docs" / "reference" / "performance.md")
_BLOCK = re.compile(r"<!-- bench: (\S+) -->\n.*?<!-- /bench -->", re.DOTALL)


class Incomplete(Exception):
    """The run lacks figures that a page shows. A page never mixes the figures of two runs."""


def filled(text: str, blocks: Mapping[str, str]) -> str:
    """The page with new content between its markers. Raises Incomplete."""
    if missing := [name for name in _BLOCK.findall(text) if name not in blocks]:
        raise Incomplete(f"the run has no figures for {', '.join(missing)}")
    return _BLOCK.sub(lambda found: f"<!-- bench: {found[1]} -->\n\n{blocks[found[1]]}\n\n<!-- /bench -->", text)


def publish(results: Results, pages: tuple[Path, ...] = PAGES) -> None:
    """Rewrite all pages, or none. Raises Incomplete."""
    if KAFKA not in results.versions:
        raise Incomplete("the run was made without Apache Kafka")
    if PURE not in results.versions:
        raise Incomplete("the run was made without the compiled module")
    if results.failures:
        raise Incomplete(f"these steps failed: {', '.join(results.failures)}; repeat them with --add")
    blocks = tables.blocks(results)
    texts = [filled(page.read_text(encoding="utf-8"), blocks) for page in pages]
    for page, text in zip(pages, texts, strict=True):
        page.write_text(text, encoding="utf-8")
