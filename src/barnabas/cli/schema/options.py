"""The option that names the schema registry. Cheap to import, because `produce` and `consume` have it too."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated, Final

import typer

DEFAULT_URL: Final = "http://127.0.0.1:8081"


class BareForm(StrEnum):
    PLAIN = "plain"
    WITH_LENGTH = "with_length"


BareBytes = Annotated[
    BareForm | None,
    typer.Option(help="With --schema, the form of an Avro value that is only a decimal."),
]
Registry = Annotated[
    str | None,
    typer.Option("--registry", metavar="URL", help="The schema registry.", show_default=DEFAULT_URL),
]
