"""The site's navigation, which follows the manual's index, so that pages are listed in one place only."""

from __future__ import annotations

import json
import re
from typing import Final

from docgen import DOCS, ROOT

CONFIG: Final = ROOT / "zensical.toml"
_MARK: Final = "# `make docs` writes the rest of this file from docs/index.md.\n"


def parts() -> dict[str, list[tuple[str, str]]]:
    """The parts of the index by title, each with the title and the path of its pages."""
    _, *sections = re.split(r"^## ", (DOCS / "index.md").read_text(encoding="utf-8"), flags=re.MULTILINE)
    return {
        section.partition("\n")[0]: re.findall(r"^\| \[([^]]+)\]\(([^)#]+)\)", section, re.MULTILINE)
        for section in sections
    }


def config() -> str:
    """The site's configuration, with its navigation written anew."""
    by_hand, _ = CONFIG.read_text(encoding="utf-8").split(_MARK)
    lines = ["[[project.nav]]", 'Contents = "index.md"']
    for part, pages in parts().items():
        entries = [f"    {{ {json.dumps(title)} = {json.dumps(path)} }}," for title, path in pages]
        lines += ["", "[[project.nav]]", f"{json.dumps(part)} = [", *entries, "]"]
    return by_hand + _MARK + "\n".join(lines) + "\n"
