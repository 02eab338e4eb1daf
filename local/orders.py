"""Sends orders to running brokers over HTTP: which requests should fail, and more (`broker/test_controls.py`)."""

from __future__ import annotations

import base64
import json
from collections.abc import Iterable
from http import HTTPStatus
from http.client import HTTPConnection
from typing import Any, Final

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
    for address in brokers:
        host, _, port = address.rpartition(":")
        connection = HTTPConnection(host, int(port), timeout=_SECONDS)
        try:
            connection.request("POST", f"/test/{action}", json.dumps(given), headers=headers)
            answer = connection.getresponse()
            text = answer.read().decode()
        except OSError as error:
            raise OrderRefused(f"{action}: the broker at {address} does not answer: {error}") from None
        finally:
            connection.close()
        if answer.status == HTTPStatus.CONFLICT:
            raise StillInUse(text.strip())
        if answer.status != 200:
            raise OrderRefused(f"{action}: {text.strip()}")
