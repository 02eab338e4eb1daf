"""Keeps the meaning of a source's columns while the schemas of its records change."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from barnabas.client.errors import SchemaRegistryError
from barnabas.client.schemas.framing import prefix
from barnabas.client.schemas.schema import WithReferences
from barnabas.runtime.logging import get_logger
from barnabas.sql.dialect import Dialect
from barnabas.sql.formats import avro, layouts, schemas
from barnabas.sql.formats.format import Format, Row
from barnabas.sql.formats.layouts import Layout, Path, Units
from barnabas.sql.types import Field

if TYPE_CHECKING:
    from barnabas.sql.formats.schemas import Registry

_log: Final = get_logger(__name__)
_LOOSE: Final = "a number is a time whose unit may change; declare its source again, with BIGINT, to fix the unit"


@dataclass(frozen=True)
class Evolution:
    format: Format
    columns: Sequence[Field]
    is_key: bool
    units: Units
    remarks: dict[bytes, dict[Path, str]]
    seen: dict[int | str, WithReferences]
    """The schemas of the records that were decoded."""
    dialect: Dialect

    def reading(self, written: WithReferences, read: Callable[[bytes], Row | None]) -> Callable[[bytes], Row | None]:
        """A key is never cut, because two would become one."""
        steps = self._steps(written)
        convert = partial(layouts.rescaled, columns=self.columns, steps=steps, cuts=not self.is_key)
        return (lambda data: (row := read(data)) and convert(row)) if steps else read

    def writing(self, written: WithReferences, write: Callable[[Row], bytes]) -> Callable[[Row], bytes]:
        steps = {path: (own, its) for path, (its, own) in self._steps(written).items()}
        return (lambda row: write(layouts.rescaled(row, self.columns, steps, cuts=False))) if steps else write

    async def add_remarks(self, registry: Registry, subject: str, id: int | str, written: WithReferences) -> None:
        """Adds the remarks on a schema."""
        if (layout := self._layout(written)) is None:
            return
        loose = {path: unit for path, unit in layout.items() if unit and path not in dict(self.units)}
        if self.is_key or isinstance(id, str):
            for path, unit in loose.items():
                _log.warning(_LOOSE, subject=subject, column="->".join(path), unit=layouts.UNIT_NAMES[unit])
            return
        found = {
            path: f"is cut to {layouts.UNIT_NAMES[own]}, the unit that it had when its source was declared"
            for path, (its, own) in self._steps(written).items()
            if its < own
        }
        lacking = dict(layouts.types_in(self.columns)).keys() - layout.keys()
        whole = schemas.whole_type(self.format, self.columns, is_key=False)
        if lacking and written.schema.type == "AVRO" and not avro.lacking(written, whole):
            lacking = set()  # aliases supply them
        for earlier in await self._earlier(registry, subject, id) if lacking or loose else ():
            for path, unit in earlier.items():
                if path in lacking:
                    found[path] = layouts.VANISHED
                elif unit and loose.get(path, unit) != unit:
                    found[path] = layouts.mixed(loose[path], unit)
        if found:
            self.remarks[prefix(id)] = found

    async def _earlier(self, registry: Registry, subject: str, id: int) -> list[Layout]:
        found: list[Layout] = []
        try:
            for number in sorted(await registry.versions(subject)):
                if (other := (await registry.version(subject, number)).id) == id:
                    return found
                if (written := await schemas.by_id(registry, other, subject)) and (layout := self._layout(written)):
                    found.append(layout)
        except SchemaRegistryError as error:
            if error.status == HTTPStatus.FORBIDDEN:
                _log.warning("without permission to read the subject, changed columns go unnoticed", subject=subject)
            elif error.status != HTTPStatus.NOT_FOUND:
                raise
        return []

    def _layout(self, written: WithReferences) -> Layout | None:
        return schemas.layout_of(self.format, self.columns, written, is_key=self.is_key)

    def _steps(self, written: WithReferences) -> dict[Path, tuple[int, int]]:
        layout = (self._layout(written) if self.units else None) or {}
        return {path: (its, own) for path, own in self.units if (its := layout.get(path)) and its != own}
