"""The pages and actions of brokers."""

from __future__ import annotations

from typing import Final

from barnabas.console.brokers import balance, draining, moves, pages
from barnabas.console.frame import AS_USER, Area, Page

AREA: Final = Area(
    "brokers",
    "Brokers",
    pages=[
        Page("/brokers", pages.broker_list, AS_USER),
        Page("/brokers/moves", moves.moves_page, AS_USER),
        Page("/brokers/quorum", pages.quorum, AS_USER),
        Page("/brokers/default/settings", pages.default_settings, AS_USER),
        Page("/brokers/{broker:number}", pages.broker_page, AS_USER),
        Page("/brokers/{broker:number}/settings", pages.settings, AS_USER),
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
