"""The pages and actions of transactions."""

from __future__ import annotations

from typing import Final

from barnabas.console.frame import AS_USER, Area, Page
from barnabas.console.transactions import aborts, pages

AREA: Final = Area(
    "transactions",
    "Transactions",
    pages=[
        Page("/transactions", pages.transaction_list, AS_USER),
        Page("/transactions/hanging", pages.hanging, AS_USER),
        Page("/transactions/id/{name:name}", pages.transaction, AS_USER),
    ],
    actions=[aborts.ABORT, aborts.ABORT_HANGING],
)
