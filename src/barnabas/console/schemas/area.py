"""The routes and actions of schemas."""

from __future__ import annotations

from typing import Final

from barnabas.console.frame import AS_USER, Area, Page
from barnabas.console.schemas.actions import DELETE, LEVEL, REGISTER
from barnabas.console.schemas.pages import check_page, compare_page, schema_page, subject_list, subject_page

AREA: Final = Area(
    "schemas",
    "Schemas",
    pages=[
        Page("/schemas", subject_list, AS_USER),
        Page("/schemas/{subject:name}", subject_page, AS_USER),
        Page("/schemas/{subject:name}/compare", compare_page, AS_USER),
        Page("/schemas/{subject:name}/check", check_page, AS_USER, post=True),
        Page("/schema-ids/{id:name}", schema_page, AS_USER),
    ],
    actions=[REGISTER, LEVEL, DELETE],
)
