"""Sends orders to running brokers over HTTP: which requests should fail, and more (`broker/test_controls.py`)."""

from __future__ import annotations

import base64
import json
from collections.abc import Iterable
from http import HTTPStatus
from typing import Any, Final

from barnabas.net.addresses import parse_host_port
from barnabas.net.http.blocking import ask
from barnabas.net.http.conversation import Request

_SECONDS: Final = 60.0


class OrderRefused(Exception):
    """A broker did not carry out the order. The text says why."""


class StillInUse(OrderRefused):
    """The broker has a client that should be gone. The text says which."""


def order(brokers: Iterable[str], action: str, *, password: str | None = None, **given: Any) -> None:
    """Give an order to the brokers with these HTTP addresses. Those of a secure cluster need the password."""
    headers = {"Content-Type": "application/json"}
    if password is not None:
        headers["Authorization"] = f"Basic {base64.b64encode(f'admin:{password}'.encode()).decode()}"
    request = Request("POST", f"/test/{action}", [*headers.items()], json.dumps(given).encode())
    for address in brokers:
        try:
            response = ask(parse_host_port(address), request, _SECONDS)
        except OSError as error:
            raise OrderRefused(f"{action}: the broker at {address} does not answer: {error}") from None
        text = response.body.decode()
        if response.status == HTTPStatus.CONFLICT:
            raise StillInUse(text.strip())
        if response.status != 200:
            raise OrderRefused(f"{action}: {text.strip()}")
