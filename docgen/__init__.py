"""Writes the pages of the manual that come from the code: `python -m docgen`, which `make docs` runs.

It may import any part of Barnabas, and no part of Barnabas imports it.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[1]
DOCS: Final = ROOT / "docs"
