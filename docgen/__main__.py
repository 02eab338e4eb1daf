"""Writes the generated files that are out of date."""

from __future__ import annotations

from docgen.pages import GENERATED

for path, render in GENERATED.items():
    text = render()
    if not path.exists() or path.read_text(encoding="utf-8") != text:
        path.write_text(text, encoding="utf-8")
        print(f"wrote {path}")
