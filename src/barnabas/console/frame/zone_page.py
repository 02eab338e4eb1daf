"""The page on which a user chooses the time zone."""

from __future__ import annotations

from typing import Final
from urllib.parse import quote

from starlette.responses import Response

from barnabas.console.frame.actions import page_before
from barnabas.console.frame.area import Area, Page
from barnabas.console.frame.times import ZONE_COOKIE, zone_names
from barnabas.console.frame.visit import Visit
from barnabas.service.access.policy import Access

_YEAR: Final = 365 * 86400


async def zone_page(visit: Visit) -> Response:
    if visit.request.method != "POST":
        return visit.render("frame/zone.html", zones=["UTC", *sorted(zone_names() - {"UTC"})], back=page_before(visit))
    response = visit.redirect(page_before(visit))
    response.set_cookie(ZONE_COOKIE, quote(str(visit.form.zone), safe=""), _YEAR if visit.form.raw("zone") else 0)
    return response


ZONE: Final = Area("zone", "Time zone", [Page("/zone", zone_page, Access.LOGIN, post=True)], listed=False)
