"""Fetches the metrics of nodes and other processes, from the addresses that the user has named."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import closing
from typing import Final

import trio

from barnabas.client.admin.concurrency import gather
from barnabas.client.network.http_endpoint import HttpEndpoint
from barnabas.net.http.client import exchange
from barnabas.net.http.conversation import Request
from barnabas.operations.doctor.finding import Finding, Severity
from barnabas.operations.doctor.health import reason_line
from barnabas.operations.doctor.metric_readings import Figures, figures_in

_MAX_BYTES: Final = 64 * 1024 * 1024


def pages_at(urls: Iterable[str], setting: str, own_host: str | None = None) -> dict[str, HttpEndpoint]:
    """By the name of their process, in which `own_host` stands for loopback. Raises ConfigurationError."""
    found: dict[str, HttpEndpoint] = {}
    for url in urls:
        hint = f"{setting} must be a list of addresses such as http://HOST:9292"
        page = HttpEndpoint(url.strip().rstrip("/").removesuffix("/metrics"), None, None, hint)
        host, _, port = page.authority.rpartition(":")
        is_own = own_host is not None and host in ("127.0.0.1", "[::1]", "localhost")
        found[f"process {own_host if is_own else host}:{port}"] = page
    return found


async def read_pages(pages: Mapping[str, HttpEndpoint], seconds: float) -> tuple[dict[str, Figures], list[Finding]]:
    """The figures of each process, and a finding for each whose page cannot be read."""

    async def read(process: str) -> Figures | str:
        page = pages[process]
        request = Request("GET", f"{page.path}/metrics", page.headers, b"", _MAX_BYTES)
        try:
            with trio.fail_after(seconds), closing(await page.connect()) as transport:
                response = await exchange(transport, page.authority, request)
            if response.status != 200:
                return f"the status is {response.status}"
            return figures_in(response.body.decode(), process)
        except trio.TooSlowError:
            return f"no response in {seconds:g} s"
        except (OSError, ValueError) as error:
            return reason_line(str(error))

    found = await gather(pages, read)
    figures = {process: each for process, each in found.items() if not isinstance(each, str)}
    return figures, [_unread(process, each) for process, each in found.items() if isinstance(each, str)]


def _unread(process: str, reason: str) -> Finding:
    why, advice = "there may be problems that cannot be seen", "check that it runs, and that this is its http.listener"
    return Finding(Severity.WARNING, "no-metrics", process, f"its metrics cannot be read: {reason}", why, advice)
