"""The services that run beside a local cluster, one file each.

To add one, subclass `Service` as `schema_registry` does, and list it here. `barnabas dev --with NAME` then runs it as a
process, and the fixtures run it in a thread, as `barnabas.service(NAME)`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from barnabas.local.services.bridge import Bridge
from barnabas.local.services.connect import Connect
from barnabas.local.services.console import Console
from barnabas.local.services.schema_registry import SchemaRegistry
from barnabas.local.services.service import Service
from barnabas.local.services.sql import Sql

SERVICES: Final[Mapping[str, Service]] = {
    service.name: service for service in (SchemaRegistry(), Console(), Connect(), Sql(), Bridge())
}
