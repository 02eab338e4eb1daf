"""The sample schemas. Tutorials fix the names and types of their fields, and the words that queries filter by."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

from barnabas.connect.connectors.datagen.rules import PROPERTY

Type = dict[str, Any]


class Quickstart(NamedTuple):
    key: str
    schema: Type


def _record(name: str, /, **fields: Type) -> Type:
    listed = [{"name": field, "type": type} for field, type in fields.items()]
    return {"type": "record", "name": name, "namespace": "barnabas.samples", "fields": listed}


def _between(kind: str, least: int, most: int) -> Type:
    return {"type": kind, PROPERTY: {"range": {"min": least, "max": most + 1}}}


def _counter(kind: str, start: int = 0, step: int = 1) -> Type:
    return {"type": kind, PROPERTY: {"iteration": {"start": start, "step": step}}}


def _one_of(*options: object, kind: str = "string") -> Type:
    return {"type": kind, PROPERTY: {"options": options}}


def _numbered(word: str, count: int) -> Type:
    return _one_of(*(f"{word}_{number + 1}" for number in range(count)))


_NEW_YEAR: Final = 1_767_225_600_000
_TIME: Final = _counter("long", _NEW_YEAR, 250)
_USER: Final = _numbered("User", 9)
_PLACES: Final = (("Duluth", "MN", 55802), ("Eugene", "OR", 97401), ("Salem", "OR", 97301), ("Taos", "NM", 87571))
_ADDRESS: Final = _record("Address", city={"type": "string"}, state={"type": "string"}, zipcode={"type": "long"}) | {
    PROPERTY: {"options": [{"city": city, "state": state, "zipcode": code} for city, state, code in _PLACES]}
}

QUICKSTARTS: Final = {
    "users": Quickstart(
        "userid",
        _record(
            "User",
            registertime=_between("long", _NEW_YEAR - 365 * 86_400_000, _NEW_YEAR),
            userid=_USER,
            regionid=_numbered("Region", 9),
            gender=_one_of("FEMALE", "MALE", "OTHER"),
        ),
    ),
    "pageviews": Quickstart(
        "viewtime", _record("PageView", viewtime=_TIME, userid=_USER, pageid=_numbered("Page", 99))
    ),
    "orders": Quickstart(
        "orderid",
        _record(
            "Order",
            ordertime=_TIME,
            orderid=_counter("int"),
            itemid=_numbered("Item", 50),
            orderunits=_one_of(0.5, 1, 2, 3.5, 6, 12, kind="double"),
            address=_ADDRESS,
        ),
    ),
    "ratings": Quickstart(
        "rating_id",
        _record(
            "Rating",
            rating_id=_counter("long", 1),
            user_id=_between("int", 1, 20),
            stars=_between("int", 1, 5),
            route_id=_between("int", 1, 200),
            rating_time=_TIME,
            channel=_one_of("android", "iOS", "web", "web-test"),
            message=_one_of("We left on time.", "My seat was by the window.", "The tea was cold.", "A quiet trip."),
        ),
    ),
    "stock_trades": Quickstart(
        "symbol",
        _record(
            "Trade",
            side=_one_of("BUY", "SELL"),
            quantity=_between("int", 1, 2000),
            symbol=_one_of("ALDER", "BIRCH", "CEDAR", "HAZEL", "ROWAN"),
            price=_between("int", 10, 900),
            account=_numbered("Account", 5),
            userid=_USER,
        ),
    ),
    "product": Quickstart(
        "id",
        _record(
            "Product",
            id=_counter("long"),
            name=_one_of("bowl", "kettle", "lamp", "stool"),
            description=_one_of("small and blue", "large and white", "made of copper"),
            price=_one_of(4.5, 12, 19.75, 48, kind="double"),
        ),
    ),
    "inventory": Quickstart(
        "id", _record("Stock", id=_counter("long"), quantity=_between("long", 0, 500), productid=_counter("long"))
    ),
}
