"""What SQL knows: streams, tables, types and the plans of persistent queries.

Everything here is frozen data that msgspec writes as JSON. The command topic keeps it, so the names of the classes and
of their fields are a storage format. Nothing here decides anything or touches a cluster.
"""

from barnabas.sql.catalog.catalog import Catalog, Change, NewTopic, decode_change, encode_change
from barnabas.sql.catalog.plans import PLAN_VERSION, QueryPlan
from barnabas.sql.catalog.sources import Column, EventTime, KeyWindow, Source

__all__ = [
    "PLAN_VERSION",
    "Catalog",
    "Change",
    "Column",
    "EventTime",
    "KeyWindow",
    "NewTopic",
    "QueryPlan",
    "Source",
    "decode_change",
    "encode_change",
]
