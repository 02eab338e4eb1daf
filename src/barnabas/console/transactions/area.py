"""The pages and actions of transactions."""

from __future__ import annotations

from typing import Final

from barnabas.console.frame import Area, Page
from barnabas.console.transactions import aborts, pages

AREA: Final = Area(
    "transactions",
    "Transactions",
    pages=[
        Page("/transactions", pages.transaction_list),
        Page("/transactions/hanging", pages.hanging),
        Page("/transactions/id/{name:name}", pages.transaction),
    ],
    actions=[aborts.ABORT, aborts.ABORT_HANGING],
)
