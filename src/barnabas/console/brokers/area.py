"""The pages and actions of brokers."""

from __future__ import annotations

from typing import Final

from barnabas.console.brokers import balance, draining, moves, pages
from barnabas.console.frame import Area, Page

AREA: Final = Area(
    "brokers",
    "Brokers",
    pages=[
        Page("/brokers", pages.broker_list),
        Page("/brokers/moves", moves.moves_page),
        Page("/brokers/quorum", pages.quorum),
        Page("/brokers/default/settings", pages.default_settings),
        Page("/brokers/{broker:number}", pages.broker_page),
        Page("/brokers/{broker:number}/settings", pages.settings),
    ],
    actions=[
        balance.BALANCE,
        balance.FILL,
        balance.ELECT,
        draining.CORDON,
        draining.DRAIN,
        draining.UNDO,
        draining.FORGET,
        moves.CANCEL,
        moves.FINISH,
    ],
)
