"""`barnabas sql test`."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Annotated

import typer

from barnabas.cli.failures import CommandError
from barnabas.cli.sql.extra import require_extra


def run_test(
    statements: Annotated[
        Path, typer.Option("--statements", "-s", metavar="FILE", help="The SQL to test.", show_default=False)
    ],
    inputs: Annotated[
        Path | None,
        typer.Option("--input", "-i", metavar="FILE", help="JSON with the records to send.", show_default=False),
    ] = None,
    outputs: Annotated[
        Path | None,
        typer.Option("--output", "-o", metavar="FILE", help="JSON with the records to expect.", show_default=False),
    ] = None,
) -> None:
    """Run statements over records from a file, without a broker.

    Without --output, print every record that the queries write, in the layout of that file. Exits with 1 if a statement
    is refused, if a query stops at a record, or if the records differ from the expected ones.

    BARNABAS_SQL_DIALECT=ksqldb in the environment chooses ksqlDB's dialect, as SET 'barnabas.sql.dialect' does.
    """
    require_extra()
    from barnabas.sql import runner  # noqa: PLC0415 - the extra `sql`
    from barnabas.sql.dialect import DIALECTS  # noqa: PLC0415
    from barnabas.sql.errors import SqlError  # noqa: PLC0415

    dialect = os.environ.get("BARNABAS_SQL_DIALECT", "").lower() or "standard"
    if dialect not in DIALECTS:
        raise CommandError(f"BARNABAS_SQL_DIALECT must be {' or '.join(DIALECTS)}, not {dialect}")
    try:
        expected = None if outputs is None else runner.read_outputs(_read(outputs).encode())
    except runner.FileError as error:
        raise CommandError(f"{outputs}: {error}") from None
    try:
        given = runner.Inputs([]) if inputs is None else runner.read_inputs(_read(inputs).encode())
        result = runner.run(_read(statements), given, dialect)
    except runner.FileError as error:
        raise CommandError(f"{inputs}: {error}") from None
    except SqlError as error:
        raise CommandError(f"{statements}: {error}") from None
    for warning in result.warnings:
        print(f"warning: {warning}", file=sys.stderr)
    if expected is None:
        print(runner.outputs_as_json(result.outputs))
    elif found := runner.differences(expected, result.outputs):
        raise CommandError("\n".join(["the test has failed", *found]))
    else:
        print("The test has passed.")


def _read(file: Path) -> str:
    try:
        return file.read_text("utf-8-sig")
    except OSError as error:
        raise CommandError(f"cannot read {file}: {error.strerror}") from None
    except UnicodeDecodeError:
        raise CommandError(f"{file} is not UTF-8 text; save it as UTF-8") from None
