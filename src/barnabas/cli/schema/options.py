"""The option that names the schema registry. Cheap to import, because `produce` and `consume` have it too."""

from __future__ import annotations

from typing import Annotated, Final

import typer

DEFAULT_URL: Final = "http://127.0.0.1:8081"

Registry = Annotated[
    str | None,
    typer.Option("--registry", metavar="URL", help="The schema registry.", show_default=DEFAULT_URL),
]
